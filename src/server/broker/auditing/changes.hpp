#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <string_view>
#include <utility>

#include "core/security/audit/event.hpp"
#include "core/wire/reader.hpp"
#include "moldau/core/bytes.hpp"
#include "moldau/core/errc.hpp"
#include "server/broker/request.hpp"
#include "server/metadata/image.hpp"

/// Reads the changes out of a request and its response, so that no handler needs to know the audit log. Of an error
/// only the code is logged, because its message may quote a secret.
namespace moldau::broker {

class shard;

/// The encoded messages of a request that asks for changes.
struct change_exchange {
  shard& at;
  /// The client's request, which is another one if the broker has acted on its behalf.
  const broker::request& cause;
  /// This node's metadata when the request came, for the old values.
  const metadata::image& before;
  std::int16_t version = 0;
  bytes_view request;
  /// Empty if none came.
  bytes_view response;
};

using change_describer = void (*)(const change_exchange&);
/// Null for an API that changes nothing that is audited.
[[nodiscard]] change_describer find_change_describer(std::int16_t api_key);

struct audited_change {
  std::string_view action;
  std::string_view resource_type;
  std::string_view resource;
  /// Nothing if the response doesn't say.
  std::optional<errc> code;
};
void audit_change(const change_exchange& of, const audited_change& change,
                  const std::function<void(security::audit::json_line&)>& describe = {});

/// Nothing if the request is malformed, or only asks for a validation. A missing response comes as an empty one.
template <typename Request, typename Response>
[[nodiscard]] std::optional<std::pair<Request, Response>> decode_exchange(const change_exchange& of) {
  wire::reader from_request(of.request);
  auto asked = Request::decode(from_request, of.version);
  if (!asked) return std::nullopt;
  if constexpr (requires { asked->validate_only; }) {
    if (asked->validate_only) return std::nullopt;
  }
  wire::reader from_response(of.response);
  auto got = Response::decode(from_response, of.version);
  if (got) return std::pair(*std::move(asked), *std::move(got));
  Response missing;
  if constexpr (requires { missing.error_code; }) missing.error_code = errc::request_timed_out;
  return std::pair(*std::move(asked), std::move(missing));
}

/// A response's error codes by what they are for.
template <typename Key>
struct change_results {
  std::map<Key, std::optional<errc>> by_key = {};
  /// An error of the whole request.
  errc overall = errc::none;

  /// A key that has both a success and a failure gets no code: nothing tells which of its changes took effect.
  void add(const Key& key, errc code) {
    std::optional<errc>& known = by_key.emplace(key, code).first->second;
    if ((known == errc::none) != (code == errc::none)) known.reset();
  }
  [[nodiscard]] std::optional<errc> of(const Key& key) const {
    if (overall != errc::none) return overall;
    const auto found = by_key.find(key);
    return found == by_key.end() ? std::nullopt : found->second;
  }
};

// topic_changes.cpp
void audit_create_topics(const change_exchange& of);
void audit_delete_topics(const change_exchange& of);
void audit_create_partitions(const change_exchange& of);
void audit_delete_records(const change_exchange& of);
void audit_reassignments(const change_exchange& of);
void audit_directory_moves(const change_exchange& of);
void audit_elections(const change_exchange& of);
// setting_changes.cpp
void audit_alter_configs(const change_exchange& of);
void audit_incremental_alter_configs(const change_exchange& of);
/// The value is left out unless the property is known to hold no secret.
void add_audited_setting(security::audit::json_line& line, std::int8_t resource_type, std::string_view name,
                         std::optional<std::string_view> value);
// access_changes.cpp
void audit_create_acls(const change_exchange& of);
void audit_delete_acls(const change_exchange& of);
void audit_quotas(const change_exchange& of);
void audit_users(const change_exchange& of);

}  // namespace moldau::broker
