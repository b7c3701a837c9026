#include "server/http_produce/topic_checks.hpp"

#include <fmt/format.h>

#include <utility>
#include <vector>

#include "core/config/topic_rules.hpp"
#include "server/broker/access/client_address.hpp"
#include "server/broker/auto_create.hpp"
#include "server/broker/request.hpp"
#include "server/broker/schema_validator.hpp"
#include "server/broker/shard.hpp"
#include "server/broker/topic_view.hpp"
#include "server/http_produce/writer.hpp"

namespace moldau::http_produce {
namespace {

result<void> collect_schema_ids(std::span<const record> records, broker::schema_uses& into) {
  const auto view_of = [](const std::optional<std::string>& text) {
    return text ? std::optional(as_bytes(*text)) : std::nullopt;
  };
  std::vector<header_view> headers;
  for (std::size_t i = 0; i < records.size(); ++i) {
    const record& one = records[i];
    if (one.failure) continue;
    headers.clear();
    for (const auto& [name, value] : one.headers) headers.push_back({name, view_of(value)});
    MOLDAU_TRY(into.add(static_cast<std::int32_t>(i),
                        {.key = view_of(one.key.data), .value = view_of(one.value.data), .headers = headers}));
  }
  return {};
}

error_code creation_error_code(const error& why) {
  if (config::is_rule_violation(why.code, why.message) || why.code == errc::topic_authorization_failed)
    return error_code::forbidden;
  if (why.code == errc::throttling_quota_exceeded) return error_code::over_quota;
  return why.retriable() || why.code == errc::timed_out ? error_code::retriable : error_code::failed;
}

}  // namespace

rt::task<std::optional<refusal>> create_for_user(broker::control_plane& of, const std::string& topic,
                                                 const http::request& request, const user_rights& rights) {
  if (of.view().image->find_topic(topic) != nullptr) co_return std::nullopt;
  broker::peer_info client;
  client.listener = listener_name;
  client.host = "/" + request.client_address;
  client.address = broker::canonical_address(request.client_address);
  client.principal = fmt::format("User:{}", rights.user());
  broker::request asked;
  asked.client_id = client_id;
  asked.peer = &client;
  broker::creation_refusals refused;
  co_await broker::auto_create(of.shard_of(0), std::vector{topic}, &asked, &refused);
  if (refused.empty()) co_return std::nullopt;
  const error& why = refused.begin()->second;
  co_return refusal{creation_error_code(why),
                    fmt::format("{} can't create the topic {}. {}", client.principal, topic, why.message)};
}

rt::task<void> validate_schema_ids(broker::control_plane& of, const std::string& topic, std::span<record> records) {
  broker::shard& at = of.shard_of(0);
  const broker::topic_view* known = at.find_topic(topic);
  if (known == nullptr || !known->validation.is_on()) co_return;
  const auto fail_all = [&](error_code code, const std::string& message) {
    for (record& one : records) {
      if (!one.failure) one.failure = {code, message};
    }
  };
  broker::schema_uses uses(known->validation, records.size());
  if (const auto collected = collect_schema_ids(records, uses); !collected) {
    co_return fail_all(error_code::invalid_payload, collected.error().message);
  }
  auto invalid = co_await at.schemas().find_invalid(topic, uses);
  if (!invalid) {
    co_return fail_all(error_code::retriable, "The schema ids can't be validated now. " + invalid.error().message);
  }
  for (wire::record_error& one : *invalid) {
    records[static_cast<std::size_t>(one.batch_index)].failure = {error_code::invalid_payload, std::move(one.message)};
  }
}

}  // namespace moldau::http_produce
