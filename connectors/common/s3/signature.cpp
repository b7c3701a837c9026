#include "signature.hpp"

#include <openssl/evp.h>
#include <openssl/hmac.h>

#include <algorithm>
#include <array>
#include <map>
#include <stdexcept>
#include <string_view>

#include "config_keys.hpp"
#include "core/values/hex.hpp"

namespace moldau::connectors::s3 {
namespace {

using sha256_hash = std::array<unsigned char, 32>;

std::string hex_of(const sha256_hash& hash) {
  return values::to_hex({reinterpret_cast<const char*>(hash.data()), hash.size()});
}

std::string sha256_hex(std::string_view bytes) {
  sha256_hash hash{};
  if (EVP_Digest(bytes.data(), bytes.size(), hash.data(), nullptr, EVP_sha256(), nullptr) != 1) {
    throw std::runtime_error("OpenSSL doesn't offer SHA-256");
  }
  return hex_of(hash);
}

template <typename Key>
sha256_hash hmac_of(const Key& key, std::string_view text) {
  sha256_hash hash{};
  if (HMAC(EVP_sha256(), key.data(), static_cast<int>(key.size()), reinterpret_cast<const unsigned char*>(text.data()),
           text.size(), hash.data(), nullptr) == nullptr) {
    throw std::runtime_error("OpenSSL doesn't offer HMAC");
  }
  return hash;
}

/// "20240501T120000Z"
std::string basic_iso_time(std::time_t now) {
  std::tm parts{};
  std::array<char, 32> text{};
  return {text.data(), std::strftime(text.data(), text.size(), "%Y%m%dT%H%M%SZ", gmtime_r(&now, &parts))};
}

}  // namespace

void sign_request(http_request& request, const std::string& base_url, const credentials& by, const std::string& region,
                  std::time_t now, const std::string& service) {
  std::string server = base_url.substr(base_url.find("://") + 3);
  while (server.ends_with('/')) server.pop_back();
  const std::size_t host_size = std::min(server.find('/'), server.size());
  const std::string time = basic_iso_time(now);
  std::map<std::string, std::string> headers{{"host", server.substr(0, host_size)}, {"x-amz-date", time}};
  if (!by.session_token.empty()) headers["x-amz-security-token"] = by.session_token;
  for (const auto& [name, text] : request.headers) headers[lower_case(name)] = text;
  std::string& body_hash = headers["x-amz-content-sha256"];
  if (body_hash.empty()) body_hash = sha256_hex(request.body.at(0));

  const std::size_t question = request.target.find('?');
  std::string canonical = request.method + "\n" + server.substr(host_size) + request.target.substr(0, question) + "\n" +
                          (question == std::string::npos ? "" : request.target.substr(question + 1)) + "\n";
  std::string names;
  for (const auto& [name, text] : headers) {
    canonical.append(name).append(":").append(text).append("\n");
    names.append(names.empty() ? "" : ";").append(name);
  }
  canonical += "\n" + names + "\n" + body_hash;

  const std::string day = time.substr(0, 8);
  const std::string scope = day + "/" + region + "/" + service + "/aws4_request";
  const sha256_hash key =
      hmac_of(hmac_of(hmac_of(hmac_of("AWS4" + by.secret_key, day), region), service), "aws4_request");
  const sha256_hash signature = hmac_of(key, "AWS4-HMAC-SHA256\n" + time + "\n" + scope + "\n" + sha256_hex(canonical));
  request.headers.assign(headers.begin(), headers.end());
  request.headers.emplace_back("Authorization", "AWS4-HMAC-SHA256 Credential=" + by.access_key + "/" + scope +
                                                    ", SignedHeaders=" + names + ", Signature=" + hex_of(signature));
}

}  // namespace moldau::connectors::s3
