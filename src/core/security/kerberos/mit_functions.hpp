#pragma once

#include <gssapi/gssapi.h>
#include <gssapi/gssapi_ext.h>
#include <krb5.h>

#include "moldau/core/result.hpp"

#define MOLDAU_KERBEROS_FUNCTIONS(X) \
  X(gss_accept_sec_context)          \
  X(gss_acquire_cred_from)           \
  X(gss_delete_sec_context)          \
  X(gss_display_name)                \
  X(gss_display_status)              \
  X(gss_import_name)                 \
  X(gss_init_sec_context)            \
  X(gss_release_buffer)              \
  X(gss_release_cred)                \
  X(gss_release_name)                \
  X(gss_unwrap)                      \
  X(gss_wrap)                        \
  X(krb5_cc_close)                   \
  X(krb5_cc_default)                 \
  X(krb5_cc_destroy)                 \
  X(krb5_cc_end_seq_get)             \
  X(krb5_cc_get_name)                \
  X(krb5_cc_get_principal)           \
  X(krb5_cc_initialize)              \
  X(krb5_cc_new_unique)              \
  X(krb5_cc_next_cred)               \
  X(krb5_cc_resolve)                 \
  X(krb5_cc_retrieve_cred)           \
  X(krb5_cc_start_seq_get)           \
  X(krb5_cc_store_cred)              \
  X(krb5_free_context)               \
  X(krb5_free_cred_contents)         \
  X(krb5_free_default_realm)         \
  X(krb5_free_error_message)         \
  X(krb5_free_keytab_entry_contents) \
  X(krb5_free_principal)             \
  X(krb5_get_default_realm)          \
  X(krb5_get_error_message)          \
  X(krb5_get_init_creds_keytab)      \
  X(krb5_get_renewed_creds)          \
  X(krb5_init_context)               \
  X(krb5_kt_close)                   \
  X(krb5_kt_default)                 \
  X(krb5_kt_get_entry)               \
  X(krb5_kt_resolve)                 \
  X(krb5_parse_name)                 \
  X(krb5_principal_compare)          \
  X(krb5_timeofday)

namespace moldau::security::kerberos {

/// The functions of MIT's library, for the sources that implement library.hpp.
struct mit_functions {
#define MOLDAU_KERBEROS_MEMBER(name) decltype(&::name) name = nullptr;
  MOLDAU_KERBEROS_FUNCTIONS(MOLDAU_KERBEROS_MEMBER)
#undef MOLDAU_KERBEROS_MEMBER
};

/// Loads the library, which then stays. After a failure the next call tries again. Errors: `invalid_config`.
[[nodiscard]] result<const mit_functions*> load_library();

/// The `errc` for one of the library's error codes.
[[nodiscard]] errc classify_failure(krb5_error_code code);

}  // namespace moldau::security::kerberos
