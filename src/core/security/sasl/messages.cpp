#include "core/security/sasl/messages.hpp"

#include <algorithm>
#include <charconv>
#include <utility>

#include "core/base/assert.hpp"
#include "core/values/base64.hpp"
#include "core/values/letter_case.hpp"

namespace moldau::security::sasl {
namespace {

/// Removes the text up to the next `separator`, and that too.
std::string_view take_field(std::string_view& text, char separator = ',') {
  const std::string_view field = text.substr(0, text.find(separator));
  text.remove_prefix(std::min(field.size() + 1, text.size()));
  return field;
}

/// Removes the next field and returns its value, if it starts with `prefix`.
std::optional<std::string_view> take_attribute(std::string_view& text, std::string_view prefix) {
  const std::string_view field = take_field(text);
  if (!field.starts_with(prefix)) return std::nullopt;
  return field.substr(prefix.size());
}

std::optional<std::string> take_base64(std::string_view& text, std::string_view prefix) {
  return take_attribute(text, prefix).and_then(values::from_base64);
}

std::optional<std::string> unescape_name(std::string_view text) {
  std::string out;
  while (!text.empty()) {
    if (text.starts_with("=2C") || text.starts_with("=3D")) {
      out += text[1] == '2' ? ',' : '=';
      text.remove_prefix(3);
      continue;
    }
    if (text[0] == '=' || text[0] == '\0') return std::nullopt;
    out += text[0];
    text.remove_prefix(1);
  }
  return out;
}

bool is_nonce(std::string_view text) {
  return !text.empty() && std::ranges::all_of(text, [](char letter) { return letter > ' ' && letter <= '~'; });
}

/// Removes the GS2 header and returns its authorization id. Channel binding ("p=") isn't offered.
std::optional<std::string> take_gs2_header(std::string_view& text) {
  if (!text.starts_with("n,") && !text.starts_with("y,")) return std::nullopt;
  text.remove_prefix(2);
  if (!text.contains(',')) return std::nullopt;
  const std::string_view field = take_field(text);
  if (field.empty()) return std::string();
  if (!field.starts_with("a=")) return std::nullopt;
  return unescape_name(field.substr(2));
}

}  // namespace

std::optional<plain_message> parse_plain(std::string_view text) {
  if (std::ranges::count(text, '\0') != 2) return std::nullopt;
  plain_message out;
  out.authorization_id = take_field(text, '\0');
  out.username = take_field(text, '\0');
  out.password = text;
  return out;
}

std::optional<scram_client_first> parse_client_first(std::string_view text) {
  const std::string_view whole = text;
  auto authorization_id = take_gs2_header(text);
  if (!authorization_id) return std::nullopt;
  scram_client_first out;
  out.authorization_id = *std::move(authorization_id);
  out.header = whole.substr(0, whole.size() - text.size());
  out.bare = text;
  auto username = take_attribute(text, "n=").and_then(unescape_name);
  const auto nonce = take_attribute(text, "r=");
  if (!username || username->empty() || !nonce || !is_nonce(*nonce)) return std::nullopt;
  out.username = *std::move(username);
  out.nonce = *nonce;
  while (!text.empty()) {
    if (take_field(text) == "tokenauth=true") out.uses_delegation_token = true;
  }
  return out;
}

std::optional<scram_server_first> parse_server_first(std::string_view text) {
  const auto nonce = take_attribute(text, "r=");
  auto salt = take_base64(text, "s=");
  const auto digits = take_attribute(text, "i=");
  if (!nonce || !is_nonce(*nonce) || !salt || !digits) return std::nullopt;
  scram_server_first out{.nonce = std::string(*nonce), .salt = *std::move(salt)};
  const auto [end, failed] = std::from_chars(digits->data(), digits->data() + digits->size(), out.iterations);
  if (failed != std::errc() || end != digits->data() + digits->size()) return std::nullopt;
  return out;
}

std::optional<scram_client_final> parse_client_final(std::string_view text) {
  const std::size_t last = text.rfind(",p=");
  if (last == std::string_view::npos) return std::nullopt;
  auto proof = values::from_base64(text.substr(last + 3));
  const std::string_view without_proof = text.substr(0, last);
  text = without_proof;
  auto header = take_base64(text, "c=");
  const auto nonce = take_attribute(text, "r=");
  if (!proof || !header || !nonce) return std::nullopt;
  return scram_client_final{.without_proof = std::string(without_proof),
                            .header = *std::move(header),
                            .nonce = std::string(*nonce),
                            .proof = *std::move(proof)};
}

std::optional<std::string> parse_server_final(std::string_view text) {
  return take_base64(text, "v=");
}

std::optional<bearer_message> parse_bearer(std::string_view text) {
  auto authorization_id = take_gs2_header(text);
  if (!authorization_id || text.size() < 3 || !text.starts_with('\1') || !text.ends_with("\1\1")) return std::nullopt;
  text = text.substr(1, text.size() - 2);
  bearer_message out{.authorization_id = *std::move(authorization_id)};
  while (!text.empty()) {
    std::string_view pair = take_field(text, '\1');
    if (!pair.contains('=')) return std::nullopt;
    if (take_field(pair, '=') != "auth") continue;
    if (!out.token.empty() || !values::equal_ignoring_case(take_field(pair, ' '), "bearer")) {
      return std::nullopt;
    }
    while (pair.starts_with(' ')) pair.remove_prefix(1);
    out.token = pair;
  }
  if (out.token.empty()) return std::nullopt;
  return out;
}

std::string escape_name(std::string_view name) {
  std::string out;
  for (const char letter : name) {
    if (letter == ',') {
      out += "=2C";
    } else if (letter == '=') {
      out += "=3D";
    } else {
      out += letter;
    }
  }
  return out;
}

std::string exclusive_or(std::string a, std::string_view b) {
  MOLDAU_ASSERT(a.size() == b.size());
  for (std::size_t i = 0; i < a.size(); ++i) a[i] = static_cast<char>(a[i] ^ b[i]);
  return a;
}

std::string printable(std::string_view text, std::size_t size_max) {
  std::string out(text.substr(0, size_max));
  std::ranges::replace_if(out, [](unsigned char letter) { return letter < ' ' || letter == 0x7f; }, '?');
  if (text.size() > size_max) out += "...";
  return out;
}

}  // namespace moldau::security::sasl
