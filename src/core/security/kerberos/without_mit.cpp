// library.hpp for a project that builds the client libraries on a system without MIT's headers.

#include "core/security/kerberos/library.hpp"

namespace moldau::security::kerberos {
namespace {

std::unexpected<error> built_without_kerberos() {
  return fail(errc::invalid_config, "this program was built without Kerberos: install libkrb5-dev, and build it again");
}

}  // namespace

result<std::shared_ptr<const ticket>> obtain_ticket(const settings& /*of*/, const ticket* /*earlier*/) {
  return built_without_kerberos();
}

result<opened_context> initiate(const ticket& /*with*/, const std::string& /*service*/, const std::string& /*host*/) {
  return built_without_kerberos();
}

result<opened_context> accept(const settings& /*service*/, std::string_view /*token*/) {
  return built_without_kerberos();
}

result<std::string> check_service(const settings& /*service*/) {
  return built_without_kerberos();
}

}  // namespace moldau::security::kerberos
