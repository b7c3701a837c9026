#include "core/security/tls/failure.hpp"

#include <fmt/format.h>
#include <fmt/ranges.h>
#include <openssl/err.h>
#include <openssl/ssl.h>

#include "core/security/tls/certificate.hpp"
#include "core/security/tls/connection.hpp"

namespace moldau::security::tls {
namespace {

/// Peers put their names into certificates: keep line breaks out of the log.
std::string without_control_characters(std::string text) {
  for (char& each : text) {
    if (static_cast<unsigned char>(each) < 0x20 || each == 0x7f) each = '?';
  }
  return text;
}

std::string certificate_problem(int reason, const x509_st* certificate, const certificate_info& info,
                                std::string_view host) {
  switch (reason) {
    case X509_V_ERR_CERT_HAS_EXPIRED:
      return fmt::format("expired on {}", utc_text(info.not_after_ms));
    case X509_V_ERR_CERT_NOT_YET_VALID:
      return fmt::format("isn't valid before {}; check this machine's clock", utc_text(info.not_before_ms));
    case X509_V_ERR_CERT_REVOKED:
      return "has been revoked";
    case X509_V_ERR_HOSTNAME_MISMATCH:
    case X509_V_ERR_IP_ADDRESS_MISMATCH:
      if (info.alternative_names.empty()) return fmt::format("isn't for the host name '{}'", host);
      return fmt::format("isn't for the host name '{}' but for {}", host, fmt::join(info.alternative_names, ", "));
    case X509_V_ERR_DEPTH_ZERO_SELF_SIGNED_CERT:
    case X509_V_ERR_SELF_SIGNED_CERT_IN_CHAIN:
    case X509_V_ERR_UNABLE_TO_GET_ISSUER_CERT:
    case X509_V_ERR_UNABLE_TO_GET_ISSUER_CERT_LOCALLY:
    case X509_V_ERR_UNABLE_TO_VERIFY_LEAF_SIGNATURE:
      return fmt::format("isn't trusted: its issuer '{}' isn't in the trust store (ssl.truststore.location)",
                         issuer_of(certificate));
    default:
      return fmt::format("is refused: {}", X509_verify_cert_error_string(reason));
  }
}

std::string certificate_alert(const context& own, std::string_view verdict) {
  if (!own.certificate()) return "the server requires a client certificate, and none is set (ssl.keystore.location)";
  return fmt::format("{} {} our certificate '{}'", other_side(own), verdict, own.certificate()->subject);
}

}  // namespace

std::string_view other_side(const context& own) {
  return own.side() == side::client ? "the server" : "the client";
}

std::string explain_certificate(int reason, const x509_st* certificate, const context& own, std::string_view host) {
  if (certificate == nullptr) {
    return fmt::format("{}'s certificate is refused: {}", other_side(own), X509_verify_cert_error_string(reason));
  }
  const certificate_info info = describe(certificate);
  return without_control_characters(fmt::format("{}'s certificate '{}' {}", other_side(own), info.subject,
                                                certificate_problem(reason, certificate, info, host)));
}

error explain_failure(const context& own) {
  const unsigned long code = ERR_peek_last_error();
  ERR_clear_error();
  const std::string_view peer = other_side(own);
  switch (ERR_GET_LIB(code) == ERR_LIB_SSL ? ERR_GET_REASON(code) : 0) {
    case SSL_R_PEER_DID_NOT_RETURN_A_CERTIFICATE:
      return {refused, "the client sent no certificate, and ssl.client.auth requires one"};
    case SSL_R_TLSV13_ALERT_CERTIFICATE_REQUIRED:
    case SSL_R_SSLV3_ALERT_BAD_CERTIFICATE:
    case SSL_R_SSLV3_ALERT_CERTIFICATE_UNKNOWN:
    case SSL_R_SSLV3_ALERT_UNSUPPORTED_CERTIFICATE:
    case SSL_R_TLSV1_ALERT_ACCESS_DENIED:
    case SSL_R_TLSV1_ALERT_DECRYPT_ERROR:
      if (!own.certificate()) return {refused, certificate_alert(own, "")};
      return {refused, fmt::format("{} (valid until {}): it may be expired, untrusted or for another name",
                                   certificate_alert(own, "refused"), utc_text(own.certificate()->not_after_ms))};
    case SSL_R_TLSV1_ALERT_UNKNOWN_CA:
      return {refused, certificate_alert(own, "doesn't trust the issuer of")};
    case SSL_R_SSLV3_ALERT_CERTIFICATE_EXPIRED:
      return {refused, certificate_alert(own, "refused as expired")};
    case SSL_R_SSLV3_ALERT_CERTIFICATE_REVOKED:
      return {refused, certificate_alert(own, "refused as revoked")};
    case SSL_R_TLSV1_ALERT_PROTOCOL_VERSION:
    case SSL_R_UNSUPPORTED_PROTOCOL:
    case SSL_R_VERSION_TOO_LOW:
      return {refused, fmt::format("{} has no TLS version in common with us (ssl.enabled.protocols)", peer)};
    case SSL_R_NO_SHARED_CIPHER:
    case SSL_R_NO_SHARED_SIGNATURE_ALGORITHMS:
    case SSL_R_NO_SUITABLE_SIGNATURE_ALGORITHM:
      return {refused, fmt::format("{} has no cipher suite in common with us (ssl.cipher.suites)", peer)};
    case SSL_R_SSLV3_ALERT_HANDSHAKE_FAILURE:
    case SSL_R_TLSV1_ALERT_INSUFFICIENT_SECURITY:
      return {refused, fmt::format("{} refused the TLS handshake: it has no cipher suite in common with us{}", peer,
                                   own.certificate() ? "" : ", or requires a client certificate")};
    default:
      const char* reason = ERR_reason_error_string(code);
      return {errc::network_exception, fmt::format("TLS failed: {}", reason != nullptr ? reason : "unknown error")};
  }
}

}  // namespace moldau::security::tls
