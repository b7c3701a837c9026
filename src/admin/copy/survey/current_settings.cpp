#include "admin/copy/survey/current_settings.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <functional>
#include <map>
#include <optional>
#include <string_view>
#include <utility>

#include "admin/copy/survey/topic_survey.hpp"
#include "core/wire/protocol/describe_acls_request.hpp"
#include "core/wire/protocol/describe_acls_response.hpp"
#include "core/wire/protocol/describe_configs_request.hpp"
#include "core/wire/protocol/describe_configs_response.hpp"

namespace moldau::copy {
namespace {

constexpr std::int64_t metadata_propagation_ms = 2000;

/// Sends a request on the connection, and returns whether the response agrees with those before it.
using broker_query = std::function<rt::task<result<bool>>(peer::connection&, bool is_first)>;

error describe_broker_error(errc code, std::optional<std::string_view> message) {
  return {code, std::string(message.value_or("").empty() ? client::meaning(code) : *message)};
}

rt::task<result<void>> query_unfenced_brokers(client::cluster& of, std::string_view subject,
                                              const broker_query& query) {
  MOLDAU_CO_TRY_ASSIGN(const topic_survey survey, co_await survey_leaders(of, {}));
  MOLDAU_CO_TRY(survey.require_all_brokers());
  bool agrees = !survey.unfenced.empty();
  for (auto one = survey.unfenced.begin(); agrees && one != survey.unfenced.end(); ++one) {
    MOLDAU_CO_TRY_ASSIGN(const auto link, co_await of.connect(one->second, client::link_use::general));
    MOLDAU_CO_TRY_ASSIGN(agrees, co_await query(*link, one == survey.unfenced.begin()));
  }
  if (agrees) co_return result<void>();
  co_return fail(errc::leader_not_available,
                 fmt::format("the brokers disagree about {}; one of them has outdated metadata", subject));
}

rt::task<result<void>> query_until_agreed(client::cluster& of, client::persistence how, std::string_view subject,
                                          broker_query query) {
  client::retry_timer timer(of,
                            how == client::persistence::once ? metadata_propagation_ms : of.options().api_timeout_ms);
  while (true) {
    auto done = co_await query_unfenced_brokers(of, subject, query);
    if (done || !client::may_retry(done.error().code)) co_return done;
    if (!co_await timer.wait()) co_return done;
  }
}

rt::task<result<std::vector<client::acl_binding>>> request_acls(peer::connection& from) {
  wire::protocol::describe_acls_request request;
  request.resource_type_filter = std::to_underlying(client::acl_resource::any);
  request.pattern_type_filter = std::to_underlying(client::acl_pattern::any);
  request.operation = std::to_underlying(client::acl_operation::any);
  request.permission_type = std::to_underlying(client::acl_permission::any);
  request.resource_name_filter = request.principal_filter = request.host_filter = std::nullopt;
  MOLDAU_CO_TRY_ASSIGN(const auto response, co_await from.call<wire::protocol::describe_acls_response>(request));
  if (response->error_code != errc::none)
    co_return std::unexpected(describe_broker_error(response->error_code, response->error_message));
  std::vector<client::acl_binding> out;
  for (const auto& resource : response->resources) {
    for (const auto& entry : resource.acls) {
      out.push_back({.resource = static_cast<client::acl_resource>(resource.resource_type),
                     .name = std::string(resource.resource_name),
                     .pattern = static_cast<client::acl_pattern>(resource.pattern_type),
                     .principal = std::string(entry.principal),
                     .host = std::string(entry.host),
                     .operation = static_cast<client::acl_operation>(entry.operation),
                     .permission = static_cast<client::acl_permission>(entry.permission_type)});
    }
  }
  std::ranges::sort(out);
  co_return out;
}

rt::task<result<described_settings>> request_settings(peer::connection& from, const std::vector<std::string>& topics,
                                                      client::resource_type type) {
  wire::protocol::describe_configs_request request;
  for (const std::string& name : topics) {
    request.resources.push_back({.resource_type = std::to_underlying(type), .resource_name = name});
    request.resources.back().configuration_keys.reset();
  }
  MOLDAU_CO_TRY_ASSIGN(const auto response, co_await from.call<wire::protocol::describe_configs_response>(request));
  described_settings out;
  for (const auto& topic : response->results) {
    auto& entries = out[std::string(topic.resource_name)];
    if (topic.error_code != errc::none) {
      const error why = describe_broker_error(topic.error_code, topic.error_message);
      entries = fail(why.code, fmt::format("'{}': {}", topic.resource_name, why.message));
      continue;
    }
    for (const auto& one : topic.configs) {
      entries->push_back({.name = std::string(one.name),
                          .value = std::optional<std::string>(one.value),
                          .source = static_cast<client::config_source>(one.config_source)});
    }
  }
  if (out.size() != topics.size()) co_return fail(errc::malformed, "a response to DescribeConfigs lacks topics");
  co_return out;
}

/// Only the names that both brokers can show count, since a cluster may have brokers of several releases.
bool have_same_own_settings(const result<std::vector<client::config_entry>>& one,
                            const result<std::vector<client::config_entry>>& other) {
  if (!one || !other) return one.has_value() == other.has_value();
  const auto is_own = [](const client::config_entry& of) {
    return of.source == client::config_source::topic || of.source == client::config_source::group;
  };
  return std::ranges::all_of(*one, [&](const client::config_entry& entry) {
    const auto same = std::ranges::find(*other, entry.name, &client::config_entry::name);
    if (same == other->end() || !entry.value || !same->value) return true;
    return is_own(entry) == is_own(*same) && (!is_own(entry) || entry.value == same->value);
  });
}

}  // namespace

rt::task<result<std::vector<client::acl_binding>>> describe_current_acls(client::cluster& of, client::persistence how) {
  std::vector<client::acl_binding> out;
  const auto query = [&](peer::connection& broker, bool is_first) -> rt::task<result<bool>> {
    MOLDAU_CO_TRY_ASSIGN(const auto found, co_await request_acls(broker));
    if (is_first) out = found;
    co_return found == out;
  };
  MOLDAU_CO_TRY(co_await query_until_agreed(of, how, "the ACLs", query));
  co_return out;
}

rt::task<result<described_settings>> describe_current_settings(client::cluster& of, std::vector<std::string> topics,
                                                               client::persistence how, client::resource_type type) {
  described_settings out;
  const auto query = [&](peer::connection& broker, bool is_first) -> rt::task<result<bool>> {
    MOLDAU_CO_TRY_ASSIGN(const auto found, co_await request_settings(broker, topics, type));
    if (is_first) out = found;
    co_return std::ranges::all_of(found, [&](const auto& one) {
      return out.contains(one.first) && have_same_own_settings(one.second, out.at(one.first));
    });
  };
  const char* subject = type == client::resource_type::topic ? "the topics' settings" : "the groups' settings";
  if (!topics.empty()) MOLDAU_CO_TRY(co_await query_until_agreed(of, how, subject, query));
  co_return out;
}

}  // namespace moldau::copy
