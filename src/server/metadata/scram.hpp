#pragma once

#include <cstdint>
#include <optional>
#include <string_view>

#include "core/security/sasl/scram_keys.hpp"
#include "moldau/core/bytes.hpp"

namespace moldau::metadata {

/// Records and requests number SCRAM-SHA-256 as 1 and SCRAM-SHA-512 as 2.
[[nodiscard]] std::optional<security::sasl::mechanism> scram_mechanism_of(std::int8_t type);
[[nodiscard]] std::int8_t scram_type_of(security::sasl::mechanism mechanism);

/// The metadata record that stores a user's credential.
[[nodiscard]] shared_bytes scram_record(std::string_view user, security::sasl::mechanism mechanism,
                                        const security::sasl::scram_credential& credential);

}  // namespace moldau::metadata
