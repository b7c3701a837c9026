#include "core/security/tls/certificate.hpp"

#include <fmt/chrono.h>
#include <fmt/format.h>
#include <fmt/ranges.h>
#include <openssl/ssl.h>
#include <openssl/x509v3.h>

#include <algorithm>
#include <array>
#include <ctime>
#include <span>
#include <string_view>
#include <vector>

namespace moldau::security::tls {
namespace {

std::string_view rfc2253_keyword(int nid) {
  switch (nid) {
    case NID_commonName:
      return "CN";
    case NID_localityName:
      return "L";
    case NID_stateOrProvinceName:
      return "ST";
    case NID_organizationName:
      return "O";
    case NID_organizationalUnitName:
      return "OU";
    case NID_countryName:
      return "C";
    case NID_streetAddress:
      return "STREET";
    case NID_domainComponent:
      return "DC";
    case NID_userId:
      return "UID";
    default:
      return {};
  }
}

std::string rfc2253_escaped(std::string_view text) {
  const auto first = text.find_first_not_of(" \r");
  const auto last = text.find_last_not_of(" \r");
  std::string out;
  for (std::size_t i = 0; i < text.size(); ++i) {
    if (text[i] == '\0') {
      out += "\\00";
      continue;
    }
    if (i < first || i > last || std::string_view(",=+<>#;\"\\").find(text[i]) != std::string_view::npos) out += '\\';
    out += text[i];
  }
  return out;
}

std::string rfc2253_attribute(const X509_NAME_ENTRY* entry) {
  const ASN1_OBJECT* type = X509_NAME_ENTRY_get_object(entry);
  const ASN1_STRING* value = X509_NAME_ENTRY_get_data(entry);
  std::string keyword(rfc2253_keyword(OBJ_obj2nid(type)));
  unsigned char* raw = nullptr;
  std::string text;
  if (const int size = keyword.empty() ? -1 : ASN1_STRING_to_UTF8(&raw, value); size >= 0) {
    text = rfc2253_escaped({reinterpret_cast<const char*>(raw), static_cast<std::size_t>(size)});
  } else if (const int der_size = i2d_ASN1_PRINTABLE(value, &raw); der_size > 0) {
    text = fmt::format("#{:02x}", fmt::join(std::span(raw, static_cast<std::size_t>(der_size)), ""));
  }
  OPENSSL_free(raw);
  if (keyword.empty()) {
    std::array<char, 256> oid{};
    OBJ_obj2txt(oid.data(), static_cast<int>(oid.size()), type, 1);
    keyword = oid.data();
  }
  return fmt::format("{}={}", keyword, text);
}

std::string rfc2253_name(const X509_NAME* name) {
  std::vector<std::string> parts;
  int previous_set = -1;
  for (int i = 0; i < X509_NAME_entry_count(name); ++i) {
    const X509_NAME_ENTRY* entry = X509_NAME_get_entry(name, i);
    if (X509_NAME_ENTRY_set(entry) == previous_set) {
      parts.back() += '+' + rfc2253_attribute(entry);
    } else {
      parts.push_back(rfc2253_attribute(entry));
    }
    previous_set = X509_NAME_ENTRY_set(entry);
  }
  return fmt::format("{}", fmt::join(parts.rbegin(), parts.rend(), ","));
}

std::int64_t epoch_ms_of(const ASN1_TIME* time) {
  const handle<ASN1_TIME, ASN1_TIME_free> epoch(ASN1_TIME_set(nullptr, 0));
  int days = 0;
  int seconds = 0;
  ASN1_TIME_diff(&days, &seconds, epoch.get(), time);
  return (std::int64_t{days} * 86'400 + seconds) * 1000;
}

std::string address_text(std::span<const unsigned char> raw) {
  if (raw.size() != 16) return fmt::format("{:d}", fmt::join(raw, "."));
  std::array<int, 8> groups{};
  for (std::size_t i = 0; i < groups.size(); ++i) groups[i] = raw[2 * i] * 256 + raw[2 * i + 1];
  return fmt::format("{:x}", fmt::join(groups, ":"));
}

}  // namespace

std::string subject_of(const x509_st* certificate) {
  return rfc2253_name(X509_get_subject_name(certificate));
}

std::string issuer_of(const x509_st* certificate) {
  return rfc2253_name(X509_get_issuer_name(certificate));
}

certificate_info describe(const x509_st* certificate) {
  certificate_info out{.subject = subject_of(certificate),
                       .alternative_names = {},
                       .not_before_ms = epoch_ms_of(X509_get0_notBefore(certificate)),
                       .not_after_ms = epoch_ms_of(X509_get0_notAfter(certificate))};
  const handle<GENERAL_NAMES, GENERAL_NAMES_free> names(
      static_cast<GENERAL_NAMES*>(X509_get_ext_d2i(certificate, NID_subject_alt_name, nullptr, nullptr)));
  for (int i = 0; i < sk_GENERAL_NAME_num(names.get()); ++i) {
    const GENERAL_NAME* name = sk_GENERAL_NAME_value(names.get(), i);
    if (name->type != GEN_DNS && name->type != GEN_IPADD) continue;
    const ASN1_STRING* value = name->type == GEN_DNS ? name->d.dNSName : name->d.iPAddress;
    const std::span raw(ASN1_STRING_get0_data(value), static_cast<std::size_t>(ASN1_STRING_length(value)));
    out.alternative_names.push_back(name->type == GEN_DNS ? "DNS:" + std::string(raw.begin(), raw.end())
                                                          : "IP:" + address_text(raw));
  }
  return out;
}

std::vector<certificate_info> list_authorities(const context& of) {
  constexpr int trusted_max = 20;
  std::vector<certificate_info> out;
  const auto add_all = [&](const STACK_OF(X509) * all) {
    for (int i = 0; i < sk_X509_num(all); ++i) {
      if (X509_check_ca(sk_X509_value(all, i)) == 0) continue;
      certificate_info one = describe(sk_X509_value(all, i));
      const auto known = std::ranges::find(out, one.subject, &certificate_info::subject);
      if (known == out.end()) {
        out.push_back(std::move(one));
      } else if (one.not_after_ms > known->not_after_ms) {
        *known = std::move(one);
      }
    }
  };
  STACK_OF(X509)* chain = nullptr;
  if (SSL_CTX_get0_chain_certs(of.native(), &chain) == 1) add_all(chain);
  STACK_OF(X509)* const trusted = X509_STORE_get1_all_certs(SSL_CTX_get_cert_store(of.native()));
  if (sk_X509_num(trusted) <= trusted_max) add_all(trusted);
  sk_X509_pop_free(trusted, X509_free);
  return out;
}

std::string utc_text(std::int64_t ms) {
  return fmt::format("{:%Y-%m-%d %H:%M:%S} UTC", fmt::gmtime(static_cast<std::time_t>(ms / 1000)));
}

result<void> check_renewed_dates(const certificate_info& current, const certificate_info& next, std::int64_t now_ms) {
  const auto is_valid = [&](const certificate_info& one) {
    return one.not_before_ms <= now_ms && now_ms <= one.not_after_ms;
  };
  if (is_valid(next) || !is_valid(current)) return {};
  return fail(errc::invalid_config,
              now_ms < next.not_before_ms ? "the new certificate isn't valid yet" : "the new certificate has expired");
}

std::optional<std::string> find_lost_name(const certificate_info& current, const certificate_info& next) {
  for (const std::string& host : current.alternative_names) {
    if (std::ranges::count(next.alternative_names, host) == 0) return host;
  }
  return std::nullopt;
}

}  // namespace moldau::security::tls
