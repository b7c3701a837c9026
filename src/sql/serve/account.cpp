#include "sql/serve/account.hpp"

#include <fmt/format.h>

#include <algorithm>

#include "core/base/nearest.hpp"
#include "core/base/topic_name.hpp"
#include "sql/query/names.hpp"

namespace moldau::serve {
namespace {

result<client::admin> connect_as(const client::client_options& login) {
  MOLDAU_TRY_ASSIGN(client::admin admin, client::admin::make(login));
  MOLDAU_TRY(admin.describe_cluster().get());
  return admin;
}

bool may_read(const result<client::described_topic>& topic) {
  return topic && std::ranges::contains(topic->authorized_operations, client::acl_operation::read);
}

}  // namespace

result<std::shared_ptr<account>> account::log_in(sql::read_options reading,
                                                 const std::vector<client::sasl_mechanism>& mechanisms,
                                                 const std::string& user, const std::string& password) {
  const auto wrong = fail(errc::sasl_authentication_failed, "the user name or password is wrong");
  if (user.empty() || password.empty() || user.contains('\0') || password.contains('\0')) return wrong;
  client::security_options& security = reading.consumer.client.security;
  std::erase_if(security.properties, [](const auto& one) { return one.first.starts_with("sasl."); });
  security.token_provider = {};
  security.username = user;
  security.password = password;
  std::optional<error> unsupported;
  bool was_refused = false;
  for (const client::sasl_mechanism mechanism : mechanisms) {
    security.mechanism = mechanism;
    auto admin = connect_as(reading.consumer.client);
    if (admin) return std::make_shared<account>(user, std::move(reading), *std::move(admin));
    if (admin.error().code == errc::unsupported_sasl_mechanism) {
      unsupported = admin.error();
    } else if (admin.error().code == errc::sasl_authentication_failed) {
      was_refused = true;
    } else if (!was_refused) {
      return std::unexpected(admin.error());
    }
  }
  return was_refused || !unsupported ? wrong : std::unexpected(*unsupported);
}

result<void> account::check_password() const {
  MOLDAU_TRY(connect_as(reading_.consumer.client));
  return {};
}

result<std::string> account::authorize(const std::string& name, const std::stop_token& stop) {
  const auto missing = [&](std::string_view meant) {
    return fail(errc::unknown_topic_or_partition,
                fmt::format("there is no view or topic '{}'{}", name,
                            meant.empty() ? "" : fmt::format("; did you mean {}?", sql::quote_name(meant))));
  };
  if (base::topic_name_mistake(name)) return missing({});
  MOLDAU_TRY_ASSIGN(const auto described,
                    admin_.describe_topics({name}, {.authorized_operations = true}).stopped_by(stop).get());
  const result<client::described_topic>& topic = described.at(name);
  if (may_read(topic)) return name;
  const errc code = topic ? errc::topic_authorization_failed : topic.error().code;
  if (code != errc::unknown_topic_or_partition && code != errc::topic_authorization_failed)
    return fail(code, fmt::format("the topic '{}' can't be read: {}", name, topic.error().message));
  const auto forbidden = fail(code, fmt::format("this needs the right Read on the topic '{}'", name));
  if (topic) return forbidden;
  MOLDAU_TRY_ASSIGN(const std::vector<std::string> names, list_readable(stop));
  if (std::ranges::count(names, sql::fold_case(name), sql::fold_case) == 1)
    return *std::ranges::find(names, sql::fold_case(name), sql::fold_case);
  if (code == errc::topic_authorization_failed) return forbidden;
  const std::vector<std::string_view> candidates(names.begin(), names.end());
  return missing(base::nearest(name, candidates));
}

result<std::vector<std::string>> account::list_readable(const std::stop_token& stop) {
  MOLDAU_TRY_ASSIGN(const auto topics, admin_.list_topics().stopped_by(stop).get());
  std::vector<std::string> names;
  for (const client::listed_topic& topic : topics) {
    if (!topic.is_internal && !topic.name.starts_with('_')) names.push_back(topic.name);
  }
  std::ranges::sort(names);
  if (names.empty()) return names;
  MOLDAU_TRY_ASSIGN(const auto described,
                    admin_.describe_topics(names, {.authorized_operations = true}).stopped_by(stop).get());
  std::erase_if(names, [&](const std::string& name) { return !may_read(described.at(name)); });
  return names;
}

}  // namespace moldau::serve
