#include "charsets.hpp"

#include <algorithm>

#include "core/values/hex.hpp"
#include "core/values/unicode.hpp"
#include "moldau/connect/utf8.hpp"

namespace moldau::connectors::cdc::mysql {

namespace {

std::unexpected<error> unmappable_text(std::string_view charset) {
  return bad_data("holds a character of " + std::string(charset) + " that Unicode lacks");
}

/// UCS-2, UTF-16 and UTF-32.
bool convert_wide_text(std::string_view charset, std::string_view bytes, std::string& to) {
  byte_reader in(bytes);
  const auto unit = [&] {
    return charset == "utf16le" ? in.little_endian(2) : in.big_endian(charset == "utf32" ? 4 : 2);
  };
  while (!in.empty()) {
    std::uint64_t code = unit();
    if (code >= 0xd800 && code < 0xdc00) {
      const std::uint64_t low = unit();
      if (low < 0xdc00 || low >= 0xe000) return false;
      code = 0x10000 + ((code - 0xd800) << 10U) + (low - 0xdc00);
    }
    if (code > 0x10ffff) return false;
    values::append_utf8(to, static_cast<char32_t>(code));
  }
  return in.ok() && connect::is_utf8(to);
}

}  // namespace

result<std::string> charsets::name_of(std::uint32_t collation) {
  if (const auto known = names_.find(collation); known != names_.end()) return known->second;
  // MariaDB lists its newer collations' ids only in the second table.
  for (const std::string table : {"COLLATIONS", "COLLATION_CHARACTER_SET_APPLICABILITY"}) {
    MOLDAU_TRY_ASSIGN(const query_rows rows, query_("SELECT CHARACTER_SET_NAME FROM information_schema." + table +
                                                    " WHERE ID = " + std::to_string(collation)));
    if (!rows.empty()) return names_[collation] = rows[0][0].value_or("");
  }
  return fatal("The binary log names the collation " + std::to_string(collation) + ", which the server lacks");
}

result<std::string> charsets::convert_on_server(std::string_view charset, std::string_view bytes) {
  MOLDAU_TRY_ASSIGN(const query_rows rows, query_("SELECT CONVERT(CONVERT(x'" + values::to_hex(bytes) + "' USING " +
                                                  quote_name(charset) + ") USING utf8mb4)"));
  // The server replaces a character that it can't convert with a question mark.
  std::optional<std::string> text = rows.at(0).at(0);
  if (!text || std::ranges::count(*text, '?') != std::ranges::count(bytes, '?')) return unmappable_text(charset);
  return *std::move(text);
}

result<const std::vector<std::string>*> charsets::byte_table(std::string_view charset) {
  if (const auto known = byte_tables_.find(charset); known != byte_tables_.end()) return &known->second;
  MOLDAU_TRY_ASSIGN(
      const query_rows widths,
      query_("SELECT MAXLEN FROM information_schema.CHARACTER_SETS WHERE CHARACTER_SET_NAME = " + quote_text(charset)));
  std::vector<std::string> table;
  if (!widths.empty() && widths[0][0] == "1") {
    std::string statement;
    for (int byte = 0; byte < 256; ++byte) {
      statement += (byte == 0 ? "SELECT " : ", ") +
                   ("CONVERT(CONVERT(x'" + values::to_hex(std::string(1, static_cast<char>(byte)))) + "' USING " +
                   quote_name(charset) + ") USING utf8mb4)";
    }
    MOLDAU_TRY_ASSIGN(const query_rows rows, query_(statement));
    for (const auto& text : rows.at(0)) table.push_back(text == "?" && table.size() != '?' ? "" : text.value_or(""));
  }
  return &(byte_tables_[std::string(charset)] = std::move(table));
}

result<std::string_view> charsets::to_utf8(std::string_view charset, std::string_view bytes, std::string& buffer) {
  if (charset.starts_with("utf8") || charset == "binary") {
    if (!connect::is_utf8(bytes)) return unmappable_text(charset);
    return bytes;
  }
  buffer.clear();
  if (charset.starts_with("utf") || charset == "ucs2") {
    if (!convert_wide_text(charset, bytes, buffer)) return unmappable_text(charset);
    return buffer;
  }
  if (charset != "swe7" && connect::ascii_length(bytes) == bytes.size()) return bytes;
  MOLDAU_TRY_ASSIGN(const auto* const table, byte_table(charset));
  if (table->empty()) {
    MOLDAU_TRY_ASSIGN(buffer, convert_on_server(charset, bytes));
    return buffer;
  }
  for (const char byte : bytes) {
    const std::string& text = table->at(static_cast<unsigned char>(byte));
    if (text.empty()) return unmappable_text(charset);
    buffer += text;
  }
  return buffer;
}

}  // namespace moldau::connectors::cdc::mysql
