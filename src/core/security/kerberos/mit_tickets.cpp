// The part of library.hpp that uses the krb5 API: keytabs, ticket caches and ticket-granting tickets.

#include <fmt/format.h>

#include <cstdint>
#include <functional>
#include <utility>
#include <vector>

#include "core/security/kerberos/library.hpp"
#include "core/security/kerberos/mit_functions.hpp"

namespace moldau::security::kerberos {
namespace {

/// Kerberos' timestamps are unsigned, so that they last beyond 2038.
std::int64_t seconds_of(krb5_timestamp time) {
  return static_cast<std::uint32_t>(time);
}

std::string realm_of(krb5_const_principal principal) {
  return {principal->realm.data, principal->realm.length};
}

/// A library context, which owns all that is opened through it. For one thread at a time.
class krb5_scope {
 public:
  static result<std::unique_ptr<krb5_scope>> open() {
    MOLDAU_TRY_ASSIGN(const mit_functions* functions, load_library());
    auto out = std::make_unique<krb5_scope>(*functions);
    MOLDAU_TRY(out->check(functions->krb5_init_context(&out->context_), "can't read krb5.conf"));
    return out;
  }

  explicit krb5_scope(const mit_functions& functions) : mit_(functions) {}
  krb5_scope(const krb5_scope&) = delete;
  krb5_scope& operator=(const krb5_scope&) = delete;
  ~krb5_scope() {
    for (auto each = cleanups_.rbegin(); each != cleanups_.rend(); ++each) (*each)();
    if (context_ != nullptr) mit_.krb5_free_context(context_);
  }

  result<krb5_creds*> log_in_with_keytab(const settings& of) {
    MOLDAU_TRY_ASSIGN(krb5_principal client, parse_principal(of.principal));
    MOLDAU_TRY_ASSIGN(krb5_keytab keytab, open_keytab(of.keytab));
    krb5_creds* const out = new_credentials();
    MOLDAU_TRY(check(mit_.krb5_get_init_creds_keytab(context_, out, client, keytab, 0, nullptr, nullptr),
                     fmt::format("can't get a ticket for {} with the keytab {}", of.principal, shown(of.keytab))));
    return out;
  }

  /// The user's ticket if it outlasts `earlier`, or else a renewal of `earlier`, which must be that user's.
  result<krb5_creds*> read_or_renew(const settings& of, const ticket* earlier) {
    const std::string action = fmt::format("can't use the ticket cache {} (run kinit)", shown(of.ticket_cache));
    MOLDAU_TRY_ASSIGN(krb5_ccache cache, open_cache(of.ticket_cache, action));
    MOLDAU_TRY_ASSIGN(krb5_creds* const users, read_granting_ticket(cache, action));
    if (!of.principal.empty()) {
      MOLDAU_TRY_ASSIGN(krb5_principal wanted, parse_principal(of.principal));
      if (mit_.krb5_principal_compare(context_, wanted, users->client) == 0) {
        return fail(errc::sasl_authentication_failed, fmt::format("{}: it isn't that of {}", action, of.principal));
      }
    }
    if (earlier == nullptr) return unless_expired(users, action);
    MOLDAU_TRY_ASSIGN(krb5_ccache own_cache, open_cache(earlier->cache_name, action));
    MOLDAU_TRY_ASSIGN(krb5_creds* const own, read_granting_ticket(own_cache, action));
    const std::int64_t own_end = seconds_of(own->times.endtime);
    if (mit_.krb5_principal_compare(context_, own->client, users->client) == 0) {
      return fail(errc::sasl_authentication_failed, action + ": it belongs to another user than at the first login");
    }
    if (seconds_of(users->times.endtime) > own_end) return unless_expired(users, action);
    MOLDAU_TRY(unless_expired(own, action));
    if (seconds_of(own->times.renew_till) <= own_end) return of.uses_keytab ? log_in_with_keytab(of) : own;
    krb5_creds* const renewed = new_credentials();
    MOLDAU_TRY(check(mit_.krb5_get_renewed_creds(context_, renewed, own->client, own_cache, nullptr),
                     "can't renew the ticket"));
    return renewed;
  }

  /// The valid service tickets of `client` in the user's cache.
  std::vector<krb5_creds*> read_service_tickets(const settings& of, krb5_const_principal client) {
    std::vector<krb5_creds*> out;
    const auto cache = open_cache(of.ticket_cache, {});
    krb5_cc_cursor cursor = nullptr;
    if (!cache || mit_.krb5_cc_start_seq_get(context_, *cache, &cursor) != 0) return out;
    for (krb5_creds* one = new_credentials(); mit_.krb5_cc_next_cred(context_, *cache, &cursor, one) == 0;
         one = new_credentials()) {
      const bool is_for_broker =
          one->server->length == 2 &&
          std::string_view(one->server->data[0].data, one->server->data[0].length) == of.service_name;
      if (is_for_broker && mit_.krb5_principal_compare(context_, client, one->client) != 0 && unless_expired(one, {}))
        out.push_back(one);
    }
    mit_.krb5_cc_end_seq_get(context_, *cache, &cursor);
    return out;
  }

  /// Returns the name of a new cache in memory, which ends with this scope. The tickets are one client's.
  result<std::string> store_in_memory(const std::vector<krb5_creds*>& tickets) {
    constexpr std::string_view action = "can't store the ticket in memory";
    krb5_ccache cache = nullptr;
    MOLDAU_TRY(check(mit_.krb5_cc_new_unique(context_, "MEMORY", nullptr, &cache), action));
    cleanups_.emplace_back([this, cache] { mit_.krb5_cc_destroy(context_, cache); });
    MOLDAU_TRY(check(mit_.krb5_cc_initialize(context_, cache, tickets.front()->client), action));
    for (krb5_creds* const one : tickets) MOLDAU_TRY(check(mit_.krb5_cc_store_cred(context_, cache, one), action));
    return fmt::format("MEMORY:{}", mit_.krb5_cc_get_name(context_, cache));
  }

  result<std::string> check_service(const settings& service) {
    MOLDAU_TRY_ASSIGN(krb5_principal principal, parse_principal(service.principal));
    MOLDAU_TRY_ASSIGN(krb5_keytab keytab, open_keytab(service.keytab));
    krb5_keytab_entry entry{};
    MOLDAU_TRY(
        check(mit_.krb5_kt_get_entry(context_, keytab, principal, 0, 0, &entry),
              fmt::format("can't read a key of {} from the keytab {}", service.principal, shown(service.keytab))));
    mit_.krb5_free_keytab_entry_contents(context_, &entry);
    char* realm = nullptr;
    if (mit_.krb5_get_default_realm(context_, &realm) != 0) return realm_of(principal);
    std::string out = realm;
    mit_.krb5_free_default_realm(context_, realm);
    return out;
  }

 private:
  static std::string_view shown(std::string_view name) { return name.empty() ? "of the environment" : name; }

  result<void> check(krb5_error_code code, std::string_view action) {
    if (code == 0) return {};
    const char* const why = mit_.krb5_get_error_message(context_, code);
    std::string message = fmt::format("{}: {}", action, why);
    mit_.krb5_free_error_message(context_, why);
    return fail(classify_failure(code), std::move(message));
  }

  result<krb5_principal> parse_principal(const std::string& name) {
    krb5_principal out = nullptr;
    MOLDAU_TRY(check(mit_.krb5_parse_name(context_, name.c_str(), &out), fmt::format("the principal {}", name)));
    cleanups_.emplace_back([this, out] { mit_.krb5_free_principal(context_, out); });
    return out;
  }

  result<krb5_keytab> open_keytab(const std::string& name) {
    krb5_keytab out = nullptr;
    MOLDAU_TRY(
        check(name.empty() ? mit_.krb5_kt_default(context_, &out) : mit_.krb5_kt_resolve(context_, name.c_str(), &out),
              fmt::format("the keytab {}", shown(name))));
    cleanups_.emplace_back([this, out] { mit_.krb5_kt_close(context_, out); });
    return out;
  }

  result<krb5_ccache> open_cache(const std::string& name, std::string_view action) {
    krb5_ccache out = nullptr;
    MOLDAU_TRY(
        check(name.empty() ? mit_.krb5_cc_default(context_, &out) : mit_.krb5_cc_resolve(context_, name.c_str(), &out),
              action));
    cleanups_.emplace_back([this, out] { mit_.krb5_cc_close(context_, out); });
    return out;
  }

  krb5_creds* new_credentials() {
    auto out = std::make_shared<krb5_creds>();
    cleanups_.emplace_back([this, out] { mit_.krb5_free_cred_contents(context_, out.get()); });
    return out.get();
  }

  result<krb5_creds*> read_granting_ticket(krb5_ccache cache, std::string_view action) {
    krb5_creds wanted{};
    MOLDAU_TRY(check(mit_.krb5_cc_get_principal(context_, cache, &wanted.client), action));
    cleanups_.emplace_back([this, client = wanted.client] { mit_.krb5_free_principal(context_, client); });
    MOLDAU_TRY_ASSIGN(wanted.server, parse_principal(fmt::format("krbtgt/{0}@{0}", realm_of(wanted.client))));
    krb5_creds* const out = new_credentials();
    MOLDAU_TRY(check(mit_.krb5_cc_retrieve_cred(context_, cache, 0, &wanted, out), action));
    return out;
  }

  result<krb5_creds*> unless_expired(krb5_creds* granting, std::string_view action) {
    krb5_timestamp now = 0;
    MOLDAU_TRY(check(mit_.krb5_timeofday(context_, &now), action));
    if (seconds_of(granting->times.endtime) > seconds_of(now)) return granting;
    return fail(errc::sasl_authentication_failed, fmt::format("{}: the ticket has expired", action));
  }

  const mit_functions& mit_;
  krb5_context context_ = nullptr;
  std::vector<std::function<void()>> cleanups_;
};

struct ticket_in_memory final : ticket {
  std::unique_ptr<krb5_scope> owner;
};

/// With a scope of its own, so that the copy keeps neither a file nor an earlier cache open.
result<std::shared_ptr<ticket_in_memory>> copy_into_memory(const std::vector<krb5_creds*>& tickets) {
  auto out = std::make_shared<ticket_in_memory>();
  MOLDAU_TRY_ASSIGN(out->owner, krb5_scope::open());
  MOLDAU_TRY_ASSIGN(out->cache_name, out->owner->store_in_memory(tickets));
  out->expires_at_ms = seconds_of(tickets.front()->times.endtime) * 1000;
  return out;
}

}  // namespace

result<std::shared_ptr<const ticket>> obtain_ticket(const settings& of, const ticket* earlier) {
  MOLDAU_TRY_ASSIGN(const auto scope, krb5_scope::open());
  auto granting = of.uses_ticket_cache ? scope->read_or_renew(of, earlier) : scope->log_in_with_keytab(of);
  if (!granting && of.uses_ticket_cache && of.uses_keytab) granting = scope->log_in_with_keytab(of);
  if (!granting) return std::unexpected(granting.error());
  MOLDAU_TRY_ASSIGN(auto out, copy_into_memory({*granting}));
  if (!of.uses_ticket_cache) return out;
  if (const auto services = scope->read_service_tickets(of, (*granting)->client); !services.empty()) {
    MOLDAU_TRY_ASSIGN(out->cached_services, copy_into_memory(services));
  }
  return out;
}

result<std::string> check_service(const settings& service) {
  MOLDAU_TRY_ASSIGN(const auto scope, krb5_scope::open());
  return scope->check_service(service);
}

}  // namespace moldau::security::kerberos
