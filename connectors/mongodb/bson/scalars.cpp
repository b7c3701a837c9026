#include "mongodb/bson/scalars.hpp"

#include <bson/bson.h>
#include <openssl/rand.h>

#include <atomic>

#include "common/assert.hpp"
#include "common/sql/times.hpp"
#include "core/values/calendar.hpp"
#include "core/values/hex.hpp"
#include "core/values/java_pattern.hpp"
#include "core/values/unicode.hpp"

namespace moldau::connectors::mongodb {

std::string decimal128_text(std::string_view bytes) {
  bson_decimal128_t number{};
  number.low = load_number<std::uint64_t>(bytes);
  number.high = load_number<std::uint64_t>(bytes.substr(8));
  char text[BSON_DECIMAL128_STRING];
  bson_decimal128_to_string(&number, text);
  return text;
}

result<bson_value> parse_decimal128(std::string_view text) {
  // libbson reads the exponent without a check for overflow.
  const std::size_t mark = text.find_first_of("eE");
  const bool is_bounded = text.size() < 7000 && (mark == std::string_view::npos || text.size() - mark < 8);
  bson_decimal128_t number{};
  if (!is_bounded || text.contains('\0') || !bson_decimal128_from_string(std::string(text).c_str(), &number)) {
    return bad_data("A number doesn't fit into a Decimal128, which has 34 digits");
  }
  bson_value out{.type = bson_type::decimal128};
  append_number(out.bytes, number.low);
  append_number(out.bytes, number.high);
  return out;
}

std::optional<bson_value> parse_uuid(std::string_view text) {
  std::string digits(text);
  if (text.size() == 36 && text[8] == '-' && text[13] == '-' && text[18] == '-' && text[23] == '-') {
    std::erase(digits, '-');
  }
  const auto bytes = values::from_hex(digits);
  if (!bytes || bytes->size() != 16) return std::nullopt;
  return bson_value::of_binary(*bytes, uuid_subtype);
}

std::string uuid_text(std::string_view bytes) {
  std::string out;
  values::append_hex(out, bytes);
  for (const std::size_t at : {8U, 13U, 18U, 23U}) out.insert(at, 1, '-');
  return out;
}

bson_value new_uuid() {
  unsigned char bytes[16];
  const int status = RAND_bytes(bytes, sizeof bytes);
  MOLDAU_CONNECTOR_ASSERT(status == 1);
  bytes[6] = static_cast<unsigned char>((bytes[6] & 0x0fU) | 0x40U);
  bytes[8] = static_cast<unsigned char>((bytes[8] & 0x3fU) | 0x80U);
  return bson_value::of_binary({reinterpret_cast<const char*>(bytes), sizeof bytes}, uuid_subtype);
}

bson_value new_object_id() {
  bson_oid_t id;
  bson_oid_init(&id, nullptr);
  return {bson_type::object_id, std::string(reinterpret_cast<const char*>(id.bytes), sizeof id.bytes)};
}

std::string iso_time_text(std::int64_t time_ms) {
  const std::int64_t days = values::floor_div(time_ms, values::ms_per_day);
  std::string out = (values::to_civil(days).year > 9999 ? "+" : "") + sql::date_text(days) + 'T' +
                    sql::time_text(values::floor_mod(time_ms, values::ms_per_day) * 1000, 3);
  out.erase(out.find_last_not_of('0') + 1);
  if (out.back() == '.') out.pop_back();
  return out + 'Z';
}

std::optional<std::int64_t> parse_iso_time_ms(std::string_view text) {
  const auto time_us = sql::parse_timestamp_us(text);
  if (!time_us) return std::nullopt;
  return values::floor_div(*time_us, 1000);
}

bool is_plain_in_java(std::string_view utf8_sequence) {
  enum class verdict : std::uint8_t { unknown, plain, escaped };
  static std::atomic<verdict> known[0x10000];
  const char32_t code = values::code_point(utf8_sequence);
  if (code >= std::size(known)) return false;
  if (known[code].load(std::memory_order_relaxed) == verdict::unknown) {
    static const auto plain = values::java_pattern::compile(R"([\p{Lu}\p{Ll}\p{Lt}\p{Lo}\p{N}\p{Zs}\p{P}\p{S}])");
    MOLDAU_CONNECTOR_ASSERT(plain.has_value());
    known[code] = plain->matches(utf8_sequence).value_or(false) ? verdict::plain : verdict::escaped;
  }
  return known[code].load(std::memory_order_relaxed) == verdict::plain;
}

}  // namespace moldau::connectors::mongodb
