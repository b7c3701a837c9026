#pragma once

#include <expected>
#include <functional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "core/http/message.hpp"
#include "server/registry/audited_changes.hpp"
#include "server/registry/store.hpp"

/// Confluent's REST API as functions of the state and a request. They do no I/O: a change is a list of records.
namespace moldau::registry {

/// Confluent's error codes; the HTTP status is the first three digits.
enum class api_code : int {
  bad_request = 400,
  forbidden = 40301,
  subject_not_found = 40401,
  version_not_found = 40402,
  schema_not_found = 40403,
  subject_soft_deleted = 40404,
  subject_not_soft_deleted = 40405,
  version_soft_deleted = 40406,
  version_not_soft_deleted = 40407,
  no_subject_config = 40408,
  no_subject_mode = 40409,
  incompatible = 40901,
  invalid_schema = 42201,
  invalid_version = 42202,
  invalid_compatibility = 42203,
  invalid_mode = 42204,
  not_permitted = 42205,
  still_referenced = 42206,
  id_mismatch = 42207,
  invalid_subject = 42208,
  too_large = 42209,
  invalid_rules = 42210,
  store_failed = 50001,
  timed_out = 50002,
};

struct api_error {
  api_code code;
  std::string message;
};

template <typename T>
using api_result = std::expected<T, api_error>;

[[nodiscard]] inline std::unexpected<api_error> refuse(api_code code, std::string message) {
  return std::unexpected(api_error{.code = code, .message = std::move(message)});
}

struct api_reply {
  std::string body;
  /// For the log.
  std::string warning = {};
  /// The reply holds only once these are in the log, directly behind the state that it was made from.
  std::vector<log_record> records = {};
  /// The service fills it in, if there is an audit log.
  std::vector<audited_change> audited = {};
};

enum class subject_right : unsigned char { read, write, remove, configure };

/// The rights of one user. An empty scope is the whole registry. Called on workers.
struct subject_rights {
  std::function<bool(subject_right, const scope&)> allows = [](subject_right, const scope&) { return true; };
  /// A sentence that names the missing right.
  std::function<std::string(subject_right, const scope&)> denial = {};
};

/// A route's function. Those that list subjects take the rights, and leave out the subjects that may not be read.
class api_handler {
 public:
  using plain = api_result<api_reply> (*)(const store& state, const http::request& request);
  using filtered = api_result<api_reply> (*)(const store& state, const http::request& request,
                                             const subject_rights& rights);

  constexpr api_handler(plain function) : plain_(function) {}        // NOLINT(google-explicit-constructor)
  constexpr api_handler(filtered function) : filtered_(function) {}  // NOLINT(google-explicit-constructor)

  api_result<api_reply> operator()(const store& state, const http::request& request,
                                   const subject_rights& rights = {}) const {
    return plain_ != nullptr ? plain_(state, request) : filtered_(state, request, rights);
  }

 private:
  plain plain_ = nullptr;
  filtered filtered_ = nullptr;
};

enum class api_access : unsigned char {
  read,
  /// A read by id, whose result never changes.
  read_by_id,
  write,
};

struct api_route {
  http::method verb;
  std::string_view pattern;
  api_access access;
  api_handler handler;
};

[[nodiscard]] std::span<const api_route> read_routes();
[[nodiscard]] std::span<const api_route> write_routes();
[[nodiscard]] std::span<const api_route> setting_routes();

}  // namespace moldau::registry
