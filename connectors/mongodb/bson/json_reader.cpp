#include <algorithm>
#include <functional>

#include "core/values/written_numbers.hpp"
#include "moldau/connect/utf8.hpp"
#include "mongodb/bson/json.hpp"
#include "mongodb/bson/scalars.hpp"
#include "mongodb/bson/shell_syntax.hpp"

namespace moldau::connectors::mongodb {
namespace {

/// Whether `number` has lost digits of `text`, by the rule of the JSON converter.
[[gnu::noinline]] bool has_lost_digits(double number, std::string_view text) {
  char shortest[32];
  if (std::string_view(shortest, std::to_chars(shortest, std::end(shortest), number).ptr) == text) return false;
  const auto exact = values::parse_record_json(text);
  return exact && exact->kind() == value_kind::decimal;
}

/// Each `read_` function appends a value's bytes and returns its type, or `missing` after an error.
class extended_json_reader {
 public:
  explicit extended_json_reader(std::string_view text) : text_(text) { out_.reserve(text.size() + 16); }

  result<bson_value> read_all() {
    bson_type type = read_value(0);
    skip_blanks();
    if (type != bson_type::missing && at_ < text_.size()) type = refuse("text follows the value");
    if (type == bson_type::missing) return bad_data(std::move(error_));
    return bson_value{type, std::move(out_)};
  }

 private:
  [[gnu::cold, gnu::noinline]] bson_type refuse(std::string_view why) {
    if (error_.empty()) error_ = "Invalid JSON at byte " + std::to_string(at_) + ": " + std::string(why);
    return bson_type::missing;
  }
  bool refuse_text(std::string_view why) {
    refuse(why);
    return false;
  }
  [[nodiscard]] char peek() const { return at_ < text_.size() ? text_[at_] : '\0'; }
  void skip_blanks() {
    while (peek() == ' ' || peek() == '\n' || peek() == '\t' || peek() == '\r') ++at_;
  }
  bool skip(char wanted) {
    skip_blanks();
    if (peek() != wanted) return false;
    ++at_;
    return true;
  }
  /// A bare name, a keyword or a number.
  std::string_view take_word() {
    const std::size_t start = at_;
    for (char one = peek(); (one >= '0' && one <= '9') || ((one | 0x20) >= 'a' && (one | 0x20) <= 'z') || one == '$' ||
                            one == '_' || one == '.' || one == '-' || one == '+';
         one = peek()) {
      ++at_;
    }
    return text_.substr(start, at_ - start);
  }
  void set_length(std::size_t start, std::size_t length) {
    const auto number = static_cast<std::uint32_t>(length);
    std::memcpy(out_.data() + start, &number, sizeof number);
  }
  [[gnu::noinline]] bson_type put(const result<bson_value>& made) {
    if (!made) return refuse(made.error().message);
    out_.append(made->bytes);
    return made->type;
  }

  bson_type read_value(int depth) {
    skip_blanks();
    const char first = peek();
    if (first == '{' || first == '[') return read_container(first == '[' ? ']' : '}', depth);
    if (first == '/') return read_regex();
    if (first != '"' && first != '\'') return read_word(depth);
    const std::size_t start = out_.size();
    out_.append(4, '\0');
    if (!append_quoted()) return bson_type::missing;
    out_.push_back('\0');
    set_length(start, out_.size() - start - 4);
    return bson_type::string;
  }

  [[gnu::noinline]] bool append_quoted() {
    const char quote = text_[at_++];
    const std::size_t start = at_;
    bool has_escapes = false;
    for (; at_ < text_.size() && text_[at_] != quote; ++at_) {
      if (text_[at_] != '\\') continue;
      has_escapes = true;
      ++at_;
    }
    if (at_ >= text_.size()) return refuse_text("a string doesn't end");
    const std::string_view content = text_.substr(start, at_++ - start);
    if (!has_escapes) {
      out_.append(content);
      return true;
    }
    return append_unescaped(out_, content) || refuse_text("a string has a bad escape");
  }

  bool append_name() {
    skip_blanks();
    const std::size_t start = out_.size();
    if (peek() == '"' || peek() == '\'') {
      if (!append_quoted()) return false;
    } else if (out_.append(take_word()).size() == start) {
      return refuse_text("expected a name");
    }
    const std::string_view name = std::string_view(out_).substr(start);
    if (name.contains('\0')) return refuse_text("a name has a zero byte");
    name_hashes_.push_back(std::hash<std::string_view>()(name));
    return skip(':') || refuse_text("expected a colon");
  }

  /// Also reads the arguments of a call, which `closer` then ends.
  bson_type read_container(char closer, int depth) {
    if (depth >= bson_depth_max) return refuse("it is nested too deeply");
    ++at_;
    const std::size_t start = out_.size();
    const std::size_t first_hash = name_hashes_.size();
    out_.append(4, '\0');
    for (std::size_t index = 0; !skip(closer); ++index) {
      const std::size_t type_at = out_.size();
      out_.push_back('\0');
      if (closer != '}') {
        char digits[20];
        out_.append(digits, std::to_chars(digits, std::end(digits), index).ptr);
      } else if (!append_name()) {
        return bson_type::missing;
      }
      out_.push_back('\0');
      const bson_type type = read_value(depth + 1);
      if (type == bson_type::missing) return type;
      out_[type_at] = static_cast<char>(type);
      if (!skip(',') && peek() != closer) return refuse("expected a comma");
    }
    out_.push_back('\0');
    set_length(start, out_.size() - start);
    return closer == '}' ? finish_document(start, first_hash) : bson_type::array;
  }

  bson_type finish_document(std::size_t start, std::size_t first_hash) {
    const auto hashes = std::span(name_hashes_).subspan(first_hash);
    std::sort(hashes.begin(), hashes.end());
    const bool may_repeat_names = std::adjacent_find(hashes.begin(), hashes.end()) != hashes.end();
    const bool may_be_wrapper = !hashes.empty() && out_[start + 5] == '$';
    name_hashes_.resize(first_hash);
    const bson_view document = bson_view::of(std::string_view(out_).substr(start));
    if (!may_repeat_names && !may_be_wrapper) return bson_type::document;
    const auto made = may_repeat_names ? without_repeated_names(document) : from_type_wrapper(document);
    if (made && made->type == bson_type::missing) return bson_type::document;
    out_.resize(start);
    return put(made);
  }

  bson_type read_word(int depth) {
    std::string_view word = take_word();
    const char* const end = word.data() + word.size();
    if (word.empty()) return refuse("expected a value");
    std::int64_t integer = 0;
    if (const auto [stop, failure] = std::from_chars(word.data(), end, integer); stop == end) {
      if (failure != std::errc()) return put(parse_decimal128(word));
      const bool is_small = integer == static_cast<std::int32_t>(integer);
      out_.append(reinterpret_cast<const char*>(&integer), is_small ? 4 : 8);
      return is_small ? bson_type::int32 : bson_type::int64;
    }
    if (word == "null") return bson_type::null;
    if (word == "true" || word == "false") {
      out_.push_back(word == "true" ? '\1' : '\0');
      return bson_type::boolean;
    }
    double number = 0;
    if (const auto [stop, failure] = std::from_chars(word.data(), end, number); stop == end) {
      if (failure != std::errc()) return refuse("a number doesn't fit into a double");
      if (word.size() > std::numeric_limits<double>::digits10 && has_lost_digits(number, word)) {
        return put(parse_decimal128(word));
      }
      append_number(out_, number);
      return bson_type::float64;
    }
    return read_call(word, depth);
  }

  [[gnu::cold, gnu::noinline]] bson_type read_call(std::string_view function, int depth) {
    skip_blanks();
    if (function == "new") function = take_word();
    const std::size_t start = out_.size();
    if (peek() == '(' && read_container(')', depth) == bson_type::missing) return bson_type::missing;
    const auto made = call_shell_function(function, bson_view::of(std::string_view(out_).substr(start)));
    out_.resize(start);
    return put(made);
  }

  [[gnu::cold, gnu::noinline]] bson_type read_regex() {
    const std::size_t start = ++at_;
    while (at_ < text_.size() && text_[at_] != '/') at_ += text_[at_] == '\\' ? 2U : 1U;
    if (at_ >= text_.size()) return refuse("a regular expression doesn't end");
    const std::string_view pattern = text_.substr(start, at_++ - start);
    return put(make_regex(pattern, take_word()));
  }

  std::string_view text_;
  std::size_t at_ = 0;
  std::string out_;
  /// Of the documents that are open.
  std::vector<std::size_t> name_hashes_;
  std::string error_;
};

}  // namespace

result<bson_value> parse_json_value(std::string_view text) {
  if (!connect::is_utf8(text)) return bad_data("The JSON text isn't UTF-8");
  return extended_json_reader(text).read_all();
}

result<std::string> parse_json_document(std::string_view text) {
  MOLDAU_TRY_ASSIGN(bson_value parsed, parse_json_value(text));
  if (parsed.type != bson_type::document) return bad_data("The JSON text isn't an object");
  return std::move(parsed.bytes);
}

}  // namespace moldau::connectors::mongodb
