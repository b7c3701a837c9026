#include "server/metadata/scram.hpp"

#include <map>
#include <string>
#include <utility>

#include "core/base/assert.hpp"
#include "core/wire/arena.hpp"
#include "core/wire/metadata/remove_user_scram_credential_record.hpp"
#include "core/wire/metadata/user_scram_credential_record.hpp"
#include "core/wire/protocol/alter_user_scram_credentials_request.hpp"
#include "core/wire/protocol/alter_user_scram_credentials_response.hpp"
#include "server/metadata/controller.hpp"
#include "server/metadata/records.hpp"

namespace moldau::metadata {
namespace {

namespace sasl = security::sasl;
using scram_request = wire::protocol::alter_user_scram_credentials_request;

/// Every login sends the salt to a client that isn't authenticated yet.
constexpr std::size_t salt_bytes_max = 1024;
constexpr std::size_t user_name_bytes_max = 2048;

result<sasl::mechanism> check_scram_user(const image& in, std::string_view user, std::int8_t type) {
  if (!has_scram(in.metadata_version())) {
    return fail(errc::unsupported_version, "The current metadata.version does not support SCRAM");
  }
  if (user.empty()) return fail(errc::unacceptable_credential, "Username must not be empty");
  const auto mechanism = scram_mechanism_of(type);
  if (!mechanism) return fail(errc::unsupported_sasl_mechanism, "Unknown SASL mechanism");
  return *mechanism;
}

result<shared_bytes> plan_scram_change(const image& in, const scram_request::scram_credential_deletion& asked) {
  MOLDAU_TRY(check_scram_user(in, asked.name, asked.mechanism));
  const auto users = in.scram->find(asked.mechanism);
  if (users == in.scram->end() || !users->second.contains(asked.name)) {
    return fail(errc::resource_not_found, "Attempt to delete a user credential that does not exist");
  }
  wire::metadata::remove_user_scram_credential_record record;
  record.name = asked.name;
  record.mechanism = asked.mechanism;
  return encode_record(record, 0);
}

result<shared_bytes> plan_scram_change(const image& in, const scram_request::scram_credential_upsertion& asked) {
  MOLDAU_TRY_ASSIGN(const sasl::mechanism mechanism, check_scram_user(in, asked.name, asked.mechanism));
  if (asked.iterations < sasl::scram_iterations_min) return fail(errc::unacceptable_credential, "Too few iterations");
  if (asked.iterations > sasl::scram_iterations_max) return fail(errc::unacceptable_credential, "Too many iterations");
  if (asked.name.size() > user_name_bytes_max)
    return fail(errc::unacceptable_credential, "Username exceeds 2048 bytes");
  if (asked.salt.size() > salt_bytes_max) return fail(errc::unacceptable_credential, "The salt exceeds 1024 bytes");
  if (asked.salted_password.size() != sasl::digest_size(mechanism)) {
    return fail(errc::unacceptable_credential, "The salted password doesn't have the size of the mechanism's hash");
  }
  return scram_record(asked.name, mechanism,
                      sasl::make_credential(mechanism, as_text(asked.salted_password), std::string(as_text(asked.salt)),
                                            asked.iterations));
}

}  // namespace

std::optional<sasl::mechanism> scram_mechanism_of(std::int8_t type) {
  if (type == 1) return sasl::mechanism::scram_sha_256;
  if (type == 2) return sasl::mechanism::scram_sha_512;
  return std::nullopt;
}

std::int8_t scram_type_of(sasl::mechanism mechanism) {
  MOLDAU_ASSERT(sasl::is_scram(mechanism));
  return mechanism == sasl::mechanism::scram_sha_256 ? 1 : 2;
}

shared_bytes scram_record(std::string_view user, sasl::mechanism mechanism, const sasl::scram_credential& credential) {
  wire::metadata::user_scram_credential_record record;
  record.name = user;
  record.mechanism = scram_type_of(mechanism);
  record.salt = as_bytes(credential.salt);
  record.stored_key = as_bytes(credential.stored_key);
  record.server_key = as_bytes(credential.server_key);
  record.iterations = credential.iterations;
  return encode_record(record, 0);
}

outcome<wire::protocol::alter_user_scram_credentials_response> controller::alter_user_scram_credentials(
    const scram_request& request, std::int64_t now_ms, wire::arena& arena) {
  std::map<std::string_view, result<shared_bytes>> by_user;
  const auto plan = [&](const auto& asked) {
    const auto earlier = by_user.find(asked.name);
    if (earlier == by_user.end()) {
      by_user.emplace(asked.name, plan_scram_change(latest_, asked));
    } else if (earlier->second) {
      earlier->second = fail(errc::duplicate_resource, "A user credential cannot be altered twice in the same request");
    }
  };
  for (const auto& asked : request.deletions) plan(asked);
  for (const auto& asked : request.upsertions) plan(asked);

  wire::protocol::alter_user_scram_credentials_response response;
  record_list records;
  for (auto& [user, planned] : by_user) {
    auto& out = response.results.emplace_back();
    out.user = arena.store(user);
    out.error_message.reset();
    if (planned) {
      records.push_back(*std::move(planned));
    } else {
      out.error_code = planned.error().code;
      out.error_message = arena.store(std::string_view(planned.error().message));
    }
  }
  return finish(std::move(response), std::move(records), now_ms);
}

}  // namespace moldau::metadata
