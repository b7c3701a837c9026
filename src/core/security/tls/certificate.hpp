#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "core/security/tls/context.hpp"
#include "core/security/tls/handles.hpp"

namespace moldau::security::tls {

/// Names are in RFC 2253 form, as Java's `X500Principal.getName()` prints them: ACLs and mapping rules match that text.
[[nodiscard]] std::string subject_of(const x509_st* certificate);
[[nodiscard]] std::string issuer_of(const x509_st* certificate);
[[nodiscard]] certificate_info describe(const x509_st* certificate);
/// The authorities in the context's own chain and trust store; of several with one name, the one that lasts longest.
/// A large trust store is taken for a public bundle, which always has some old roots, and is left out.
[[nodiscard]] std::vector<certificate_info> list_authorities(const context& of);
/// "2031-05-01 12:00:00 UTC".
[[nodiscard]] std::string utc_text(std::int64_t ms);

/// Refuses to replace a valid certificate with one that isn't valid now. Errors: `invalid_config`.
[[nodiscard]] result<void> check_renewed_dates(const certificate_info& current, const certificate_info& next,
                                               std::int64_t now_ms);
/// The first alternative name of `current` that `next` lacks.
[[nodiscard]] std::optional<std::string> find_lost_name(const certificate_info& current, const certificate_info& next);

}  // namespace moldau::security::tls
