#include <cmath>

#include "core/values/base64.hpp"
#include "core/values/hex.hpp"
#include "core/values/java_text.hpp"
#include "core/values/unicode.hpp"
#include "moldau/connect/utf8.hpp"
#include "mongodb/bson/json.hpp"
#include "mongodb/bson/scalars.hpp"

namespace moldau::connectors::mongodb {
namespace {

/// The end of the year 9999.
constexpr std::int64_t readable_date_ms_max = 253'402'300'799'999;

class json_writer {
 public:
  json_writer(std::string& out, json_format format)
      : out_(out), mode_(format.mode), comma_(format.is_compact ? "," : ", ") {}

  [[nodiscard]] bool is_utf8() const { return is_utf8_; }

  void write(const bson_view& one) {
    switch (one.type) {
      case bson_type::document:
      case bson_type::array:
        return write_container(one);
      case bson_type::string:
        return write_string(one.text());
      case bson_type::int32:
        return write_integer(one, mode_ == json_mode::canonical ? R"({"$numberInt": ")" : "");
      case bson_type::int64:
        return write_integer(one, is_relaxed() ? "" : R"({"$numberLong": ")");
      case bson_type::float64:
        return write_double(load_number<double>(one.bytes));
      case bson_type::boolean:
        return put(one.integer() != 0 ? "true" : "false");
      case bson_type::null:
        return put("null");
      case bson_type::date:
        return write_date(one);
      case bson_type::object_id:
        return write_object_id(one.bytes);
      case bson_type::timestamp:
        put(R"({"$timestamp": {"t": )");
        put_number(load_number<std::uint32_t>(one.bytes.substr(4)));
        put_name("i");
        put_number(load_number<std::uint32_t>(one.bytes));
        return put("}}");
      default:
        return write_rare(one);
    }
  }

 private:
  [[nodiscard]] bool is_relaxed() const { return mode_ == json_mode::relaxed || mode_ == json_mode::simplified; }

  [[gnu::noinline]] void put(std::string_view text) { out_.append(text); }
  void put_number(std::int64_t number) {
    char digits[20];
    put({digits, std::to_chars(digits, std::end(digits), number).ptr});
  }
  /// Begins a further field.
  [[gnu::noinline]] void put_name(std::string_view name) {
    put(comma_);
    write_string(name);
    put(": ");
  }

  void write_container(const bson_view& container) {
    out_.push_back(container.is_array() ? '[' : '{');
    bool is_first = true;
    for (const bson_view& one : container) {
      if (!std::exchange(is_first, false)) put(comma_);
      if (container.is_document()) {
        write_string(one.name);
        put(": ");
      }
      write(one);
    }
    out_.push_back(container.is_array() ? ']' : '}');
  }

  [[gnu::noinline]] void write_string(std::string_view text) {
    out_.push_back('"');
    while (true) {
      std::size_t plain = 0;
      for (; plain < text.size(); ++plain) {
        const auto byte = static_cast<unsigned char>(text[plain]);
        if (byte < 0x20 || byte > 0x7e || byte == '"' || byte == '\\') break;
      }
      put(text.substr(0, plain));
      text.remove_prefix(plain);
      if (text.empty()) break;
      const std::size_t length = connect::utf8_length(text);
      if (length == 0) {
        is_utf8_ = false;
        break;
      }
      write_character(text.substr(0, length));
      text.remove_prefix(length);
    }
    out_.push_back('"');
  }

  void write_character(std::string_view sequence) {
    if (const auto at = std::string_view("\"\\\b\f\n\r\t").find(sequence[0]); at != std::string_view::npos) {
      out_.push_back('\\');
      return out_.push_back("\"\\bfnrt"[at]);
    }
    if (is_plain_in_java(sequence)) return put(sequence);
    for (const char16_t unit : values::to_utf16(values::code_point(sequence))) {
      const char bytes[] = {static_cast<char>(unit >> 8U), static_cast<char>(unit)};
      put("\\u");
      values::append_hex(out_, {bytes, 2});
    }
  }

  void write_integer(const bson_view& one, std::string_view wrapper) {
    if (wrapper.empty()) return put_number(one.integer());
    put(wrapper);
    put_number(one.integer());
    put("\"}");
  }

  void write_double(double number) {
    const bool is_wrapped = mode_ == json_mode::canonical || (is_relaxed() && !std::isfinite(number));
    if (is_wrapped) put(R"({"$numberDouble": ")");
    put(values::java_double(number));
    if (is_wrapped) put("\"}");
  }

  void write_date(const bson_view& one) {
    const std::int64_t time_ms = one.integer();
    if (mode_ == json_mode::simplified) return write_string(iso_time_text(time_ms));
    put(R"({"$date": )");
    if (mode_ == json_mode::relaxed && time_ms >= 0 && time_ms <= readable_date_ms_max) {
      write_string(iso_time_text(time_ms));
    } else {
      write_integer(one, mode_ == json_mode::strict ? "" : R"({"$numberLong": ")");
    }
    put("}");
  }

  void write_object_id(std::string_view bytes) {
    put(mode_ == json_mode::simplified ? "\"" : R"({"$oid": ")");
    values::append_hex(out_, bytes);
    put(mode_ == json_mode::simplified ? "\"" : "\"}");
  }

  void write_wrapped_text(std::string_view wrapper, std::string_view text) {
    if (mode_ != json_mode::simplified) put(wrapper);
    write_string(text);
    if (mode_ != json_mode::simplified) put("}");
  }

  void write_binary(const bson_view& one) {
    const bool is_strict = mode_ == json_mode::strict;
    if (mode_ != json_mode::simplified) put(is_strict ? R"({"$binary": )" : R"({"$binary": {"base64": )");
    put("\"");
    values::append_base64(out_, as_bytes(one.binary()));
    put("\"");
    if (mode_ == json_mode::simplified) return;
    put_name(is_strict ? "$type" : "subType");
    const auto subtype = static_cast<unsigned char>(one.bytes[4]);
    const char digits[] = {"0123456789ABCDEF"[subtype >> 4U], "0123456789ABCDEF"[subtype & 15U]};
    write_string({digits, 2});
    put(is_strict ? "}" : "}}");
  }

  [[gnu::cold, gnu::noinline]] void write_rare(const bson_view& one) {
    std::string_view rest = one.bytes;
    switch (one.type) {
      case bson_type::binary:
        return write_binary(one);
      case bson_type::decimal128:
        return write_wrapped_text(R"({"$numberDecimal": )", decimal128_text(one.bytes));
      case bson_type::symbol:
        return write_wrapped_text(R"({"$symbol": )", one.text());
      case bson_type::regex:
        put(mode_ == json_mode::strict ? R"({"$regex": )" : R"({"$regularExpression": {"pattern": )");
        write_string(take_until(rest, '\0'));
        put_name(mode_ == json_mode::strict ? "$options" : "options");
        write_string(take_until(rest, '\0'));
        return put(mode_ == json_mode::strict ? "}" : "}}");
      case bson_type::code:
        put(R"({"$code": )");
        write_string(one.text());
        return put("}");
      case bson_type::code_with_scope: {
        const std::size_t code_bytes = load_number<std::uint32_t>(rest.substr(4));
        put(R"({"$code": )");
        write_string(rest.substr(8, code_bytes - 1));
        put_name("$scope");
        write_container(bson_view::of(rest.substr(8 + code_bytes)));
        return put("}");
      }
      case bson_type::db_pointer:
        put(mode_ == json_mode::canonical ? R"({"$dbPointer": {"$ref": )" : R"({"$ref": )");
        write_string(rest.substr(4, rest.size() - 17));
        put_name("$id");
        write_object_id(rest.substr(rest.size() - 12));
        return put(mode_ == json_mode::canonical ? "}}" : "}");
      case bson_type::undefined:
        return put(R"({"$undefined": true})");
      case bson_type::min_key:
        return put(R"({"$minKey": 1})");
      case bson_type::max_key:
        return put(R"({"$maxKey": 1})");
      default:
        return put("null");
    }
  }

  std::string& out_;
  json_mode mode_;
  std::string_view comma_;
  bool is_utf8_ = true;
};

}  // namespace

result<std::string> to_json(const bson_view& from, json_format format) {
  std::string out;
  out.reserve(from.bytes.size() + from.bytes.size() / 2 + 16);
  json_writer writer(out, format);
  writer.write(from);
  if (!writer.is_utf8()) return bad_data("The document has text that isn't UTF-8");
  return out;
}

}  // namespace moldau::connectors::mongodb
