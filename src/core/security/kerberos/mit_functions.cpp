#include "core/security/kerberos/mit_functions.hpp"

#include <dlfcn.h>
#include <fmt/format.h>

#include <mutex>

#include "core/security/kerberos/call_queue.hpp"

namespace moldau::security::kerberos {

result<const mit_functions*> load_library() {
  static constinit std::mutex guard;
  static constinit mit_functions functions;
  static constinit bool is_loaded = false;
  const std::scoped_lock locked(guard);
  if (is_loaded) return &functions;
  const auto missing = [] {
    const char* const why = ::dlerror();
    return fail(errc::invalid_config,
                fmt::format("Kerberos needs MIT's library: install the package libgssapi-krb5-2, or krb5-libs on Red "
                            "Hat ({})",
                            why != nullptr ? why : "it can't be loaded"));
  };
  // The krb5 functions are found in the libraries that this one needs.
  void* const handle = ::dlopen("libgssapi_krb5.so.2", RTLD_NOW | RTLD_LOCAL);
  if (handle == nullptr) return missing();
#define MOLDAU_KERBEROS_LOOKUP(name)                                            \
  functions.name = reinterpret_cast<decltype(&::name)>(::dlsym(handle, #name)); \
  if (functions.name == nullptr) return missing();
  MOLDAU_KERBEROS_FUNCTIONS(MOLDAU_KERBEROS_LOOKUP)
#undef MOLDAU_KERBEROS_LOOKUP
  call_queue::finish_calls_at_exit();
  is_loaded = true;
  return &functions;
}

errc classify_failure(krb5_error_code code) {
  const bool is_unreachable =
      code == KRB5_KDC_UNREACH || code == KRB5_REALM_CANT_RESOLVE || code == KRB5KDC_ERR_SVC_UNAVAILABLE;
  return is_unreachable ? errc::network_exception : errc::sasl_authentication_failed;
}

}  // namespace moldau::security::kerberos
