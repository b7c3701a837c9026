#include "server/registry/guids.hpp"

#include <fmt/format.h>
#include <openssl/evp.h>

#include <cctype>
#include <cstddef>
#include <set>

#include "core/base/assert.hpp"
#include "core/schema/definitions.hpp"
#include "core/values/base64.hpp"

namespace moldau::registry {

using connect::value;

namespace {

constexpr std::size_t guid_bytes = 16;

std::string format_guid(std::string_view digest) {
  std::string out;
  for (std::size_t i = 0; i < digest.size(); ++i) {
    out += fmt::format("{}{:02x}", i == 4 || i == 6 || i == 8 || i == 10 ? "-" : "",
                       static_cast<unsigned char>(digest[i]));
  }
  return out;
}

/// Appends a text, a set of texts, or an object of those, in sorted order.
void append_hashed_texts(std::string& to, const value& json) {
  if (json.kind() == connect::value_kind::map) {
    const value sorted = schema::with_sorted_members(json);
    for (std::size_t i = 0; i < sorted.map_size(); ++i) {
      to += sorted.map_key(i).text();
      append_hashed_texts(to, sorted.map_value(i));
    }
    return;
  }
  std::set<std::string_view> texts = {json.text()};
  for (const value& each : json.items()) texts.insert(each.text());
  for (const std::string_view each : texts) to += each;
}

void append_hashed_rules(std::string& to, const value& rule_set) {
  for (const std::string_view list : {"migrationRules", "domainRules", "encodingRules"}) {
    for (const value& rule : rule_set[list].items()) {
      for (const std::string_view name :
           {"name", "doc", "kind", "mode", "type", "tags", "params", "expr", "onSuccess", "onFailure"}) {
        append_hashed_texts(to, rule[name]);
      }
      if (rule["disabled"].boolean()) to += '\1';
    }
  }
  to += rule_set["enableAt"].text();
}

}  // namespace

std::string guid_of(const schema::definition& schema, const value& metadata, const value& rule_set) {
  std::string all = schema.text;
  for (const schema::reference& each : schema.references) {
    all += each.name + each.subject;
    for (int shift = 24; shift >= 0; shift -= 8) all.push_back(static_cast<char>(each.version >> shift));
  }
  if (!metadata.is_null()) {
    all += '\1';
    for (const std::string_view name : {"tags", "properties", "sensitive"}) append_hashed_texts(all, metadata[name]);
  }
  if (!rule_set.is_null()) {
    all += '\1';
    append_hashed_rules(all, rule_set);
  }
  std::string digest(guid_bytes, '\0');
  auto* const into = reinterpret_cast<unsigned char*>(digest.data());
  MOLDAU_ASSERT(EVP_Digest(all.data(), all.size(), into, nullptr, EVP_md5(), nullptr) == 1);
  return format_guid(digest);
}

std::optional<std::string> parse_guid(std::string_view text) {
  constexpr std::string_view form = "00000000-0000-0000-0000-000000000000";
  if (text.size() != form.size()) return std::nullopt;
  std::string out;
  for (std::size_t i = 0; i < text.size(); ++i) {
    const auto letter = static_cast<unsigned char>(text[i]);
    if (form[i] == '-' ? letter != '-' : std::isxdigit(letter) == 0) return std::nullopt;
    out.push_back(static_cast<char>(std::tolower(letter)));
  }
  return out;
}

std::optional<std::string> guid_from_base64(std::string_view text) {
  const auto digest = values::from_base64(text);
  if (!digest || digest->size() != guid_bytes) return std::nullopt;
  return format_guid(*digest);
}

}  // namespace moldau::registry
