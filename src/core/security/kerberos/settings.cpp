#include "core/security/kerberos/settings.hpp"

#include <fmt/format.h>

#include <string_view>

#include "moldau/connect/config.hpp"

namespace moldau::security::kerberos {
namespace {

result<bool> read_login_flag(const sasl::jaas_entry& entry, std::string_view option) {
  const std::string value = entry.option(option);
  if (connect::detail::equals_without_case(value, "true")) return true;
  if (value.empty() || connect::detail::equals_without_case(value, "false")) return false;
  return fail(errc::invalid_config, fmt::format("Krb5LoginModule's {} must be true or false", option));
}

/// Java accepts "file:" in any case, and MIT's library only in capitals.
std::string without_file_scheme(const std::string& name) {
  return name.starts_with("file:") ? name.substr(5) : name;
}

}  // namespace

result<settings> read_login_options(const sasl::jaas_entry& entry) {
  settings out{.principal = entry.option("principal"),
               .keytab = without_file_scheme(entry.option("keyTab")),
               .ticket_cache = without_file_scheme(entry.option("ticketCache"))};
  MOLDAU_TRY_ASSIGN(out.uses_keytab, read_login_flag(entry, "useKeyTab"));
  MOLDAU_TRY_ASSIGN(out.uses_ticket_cache, read_login_flag(entry, "useTicketCache"));
  if (!out.uses_keytab && !out.uses_ticket_cache) {
    return fail(errc::invalid_config,
                "Krb5LoginModule needs useKeyTab=true or useTicketCache=true: moldau doesn't prompt for a password");
  }
  if (!out.ticket_cache.empty() && !out.uses_ticket_cache) {
    return fail(errc::invalid_config, "Krb5LoginModule's ticketCache needs useTicketCache=true");
  }
  if (out.uses_keytab && (out.principal.empty() || out.principal == "*")) {
    return fail(errc::invalid_config, "Krb5LoginModule's useKeyTab=true needs one principal=\"NAME@REALM\"");
  }
  return out;
}

}  // namespace moldau::security::kerberos
