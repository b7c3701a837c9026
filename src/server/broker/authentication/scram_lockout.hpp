#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "core/rt/task.hpp"
#include "core/security/sasl/mechanism.hpp"
#include "moldau/core/bytes.hpp"
#include "moldau/core/result.hpp"
#include "server/broker/request.hpp"

/// Keeps changes of SCRAM users from locking out a node or the caller. Errors are `invalid_request`.
namespace moldau::broker {

class shard;

/// A broker registers one feature with this prefix for each SCRAM user with which it logs in, so that every node knows.
inline constexpr std::string_view scram_feature_prefix = "moldau.scram.";
[[nodiscard]] std::string scram_login_feature(security::sasl::mechanism of, std::string_view user);

/// Refuses to delete the credential with which the caller or a node logs in, also a stopped broker.
[[nodiscard]] result<void> check_scram_deletion(shard& at, const peer_info& caller, std::string_view user,
                                                security::sasl::mechanism of);

struct scram_password {
  std::string_view user;
  security::sasl::mechanism mechanism;
  bytes_view salt;
  std::int32_t iterations;
  bytes_view salted;
};

/// Refuses to replace a node's working password with another one. The request's bytes must outlive the task.
[[nodiscard]] rt::task<result<void>> check_scram_password(shard& at, const peer_info& caller, scram_password next);

}  // namespace moldau::broker
