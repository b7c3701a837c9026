#include "core/security/tls/server_name.hpp"

#include <openssl/ssl.h>
#include <openssl/x509v3.h>

#include <string>

#include "core/security/tls/handles.hpp"

namespace moldau::security::tls {
namespace {

/// A host as a certificate has it.
struct server_name {
  std::string text;
  bool is_address = false;
};

/// Drops the final dot of an absolute name, and the zone of an IPv6 address.
server_name read_server_name(std::string_view host) {
  if (host.ends_with('.')) host.remove_suffix(1);
  const std::string address(host.substr(0, host.find('%')));
  const bool is_address = handle<ASN1_OCTET_STRING, ASN1_OCTET_STRING_free>(a2i_IPADDRESS(address.c_str())) != nullptr;
  return {.text = is_address ? address : std::string(host), .is_address = is_address};
}

}  // namespace

void send_server_name(ssl_st& tls, std::string_view host) {
  server_name name = read_server_name(host);
  if (name.is_address || name.text.empty()) return;
  SSL_ctrl(&tls, SSL_CTRL_SET_TLSEXT_HOSTNAME, TLSEXT_NAMETYPE_host_name, name.text.data());
}

bool require_server_name(ssl_st& tls, std::string_view host) {
  const server_name name = read_server_name(host);
  // OpenSSL takes an empty name for "don't check", and a leading dot for "any subdomain".
  if (name.text.empty() || name.text.starts_with('.')) return false;
  X509_VERIFY_PARAM* const checks = SSL_get0_param(&tls);
  X509_VERIFY_PARAM_set_hostflags(checks, X509_CHECK_FLAG_NO_PARTIAL_WILDCARDS);
  if (name.is_address) return X509_VERIFY_PARAM_set1_ip_asc(checks, name.text.c_str()) == 1;
  return X509_VERIFY_PARAM_set1_host(checks, name.text.data(), name.text.size()) == 1;
}

}  // namespace moldau::security::tls
