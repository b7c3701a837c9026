#include <algorithm>
#include <array>
#include <charconv>
#include <cmath>
#include <limits>
#include <nlohmann/json.hpp>
#include <optional>
#include <unordered_map>
#include <utility>
#include <vector>

#include "data/json.hpp"
#include "data/quick_json_reader.hpp"
#include "data/written_numbers.hpp"
#include "moldau/connect/decimal.hpp"

namespace moldau::data {
namespace {

using connect::value;

/// The limit of Kafka's JSON library. Converting a decimal takes time in the square of its length.
constexpr std::size_t number_length_max = 1000;
/// Objects with more members than this find equal names by a hash table.
constexpr std::size_t linear_search_max = 16;

bool is_float_letter(char letter) {
  return letter == '.' || letter == 'e' || letter == 'E';
}

/// The digits of a number, without its exponent and without zeros at either end.
std::string significant_digits(std::string_view number) {
  std::string digits;
  for (const char letter : number.substr(0, number.find_first_of("eE"))) {
    if (letter >= '0' && letter <= '9' && (letter != '0' || !digits.empty())) digits.push_back(letter);
  }
  digits.erase(digits.find_last_not_of('0') + 1);
  return digits;
}

/// Whether `number`, printed with as many digits as `text` has or with its shortest digits, gives those of `text`.
bool keeps_digits(double number, std::string_view text) {
  if (text.size() <= std::numeric_limits<double>::digits10 && std::isnormal(number)) return true;
  const std::string digits = significant_digits(text);
  if (digits.empty()) return true;
  std::array<char, number_length_max + 16> printed{};
  char* const first = printed.data();
  char* const last = first + printed.size();
  const auto has_digits = [&](std::to_chars_result end) { return significant_digits({first, end.ptr}) == digits; };
  return has_digits(std::to_chars(first, last, number, std::chars_format::scientific)) ||
         has_digits(
             std::to_chars(first, last, number, std::chars_format::scientific, static_cast<int>(digits.size()) - 1));
}

/// Builds a value from the events of nlohmann's parser.
class value_builder {
 public:
  value_builder(json_fractions fractions, bool keeps_notation)
      : fractions_(fractions), keeps_notation_(keeps_notation) {}

  bool null() { return add({}); }
  bool boolean(bool truth) { return add(truth); }
  /// The parser calls this for numbers with a minus sign.
  bool number_integer(std::int64_t number) {
    return add(number == 0 && keeps_notation_ ? with_notation(number, "-0").value_or(number) : number);
  }
  bool number_unsigned(std::uint64_t number) {
    return std::in_range<std::int64_t>(number) ? add(static_cast<std::int64_t>(number))
                                               : add_decimal(std::to_string(number));
  }
  bool number_float(double number, std::string_view text) {
    if (text.size() > number_length_max) return refuse("a JSON number has more than 1000 characters");
    if (std::ranges::none_of(text, is_float_letter)) return add_decimal(text);
    const bool wants_float = fractions_ == json_fractions::float64 || (number == 0 && std::signbit(number));
    if (!wants_float || !keeps_digits(number, text)) return add_decimal(text);
    if (!keeps_notation_) return add(number);
    auto written = with_notation(number, text);
    return written ? add(*std::move(written)) : add_decimal(text);
  }
  bool string(std::string& text) { return add(value(text)); }
  bool binary(nlohmann::json::binary_t&) { return false; }
  bool start_object(std::size_t) { return open(true); }
  bool start_array(std::size_t) { return open(false); }
  bool key(std::string& name) {
    levels_.back().name = value(name);
    return true;
  }
  bool end_object() { return close(value::map(levels_.back().entries)); }
  bool end_array() { return close(value::array(levels_.back().items)); }
  bool parse_error(std::size_t position, const std::string&, const nlohmann::json::exception&) {
    return refuse("this isn't JSON from byte " + std::to_string(position) + " on");
  }

  /// Converts a number for `quick_json_reader`, outside any object or array. Leaves those out of range to the parser.
  std::optional<value> number_of(std::string_view text) {
    const char* const end = text.data() + text.size();
    std::int64_t whole = 0;
    if (const auto read = std::from_chars(text.data(), end, whole); read.ptr == end) {
      if (read.ec != std::errc()) return std::nullopt;
      if (text != "-0") return value(whole);
      number_integer(whole);
      return take();
    }
    double number = 0;
    if (std::from_chars(text.data(), end, number).ec != std::errc() || !number_float(number, text)) return std::nullopt;
    return take();
  }

  [[nodiscard]] const std::string& failure() const { return failure_; }
  [[nodiscard]] value take() { return std::move(document_); }

 private:
  struct level {
    bool is_object = false;
    value name = {};
    std::vector<value::entry> entries = {};
    /// The keys are views of the names in `entries`, whose text doesn't move.
    std::unordered_map<std::string_view, std::size_t> positions = {};
    std::vector<value> items = {};

    /// The position of the entry called `name`, or the size of `entries` if it is new.
    std::size_t position_of_name() {
      if (entries.size() <= linear_search_max) {
        return static_cast<std::size_t>(std::ranges::find(entries, name, &value::entry::first) - entries.begin());
      }
      for (std::size_t i = positions.size(); i < entries.size(); ++i) positions.emplace(entries[i].first.text(), i);
      const auto found = positions.find(name.text());
      return found == positions.end() ? entries.size() : found->second;
    }
  };

  bool refuse(std::string why) {
    failure_ = std::move(why);
    return false;
  }
  bool open(bool is_object) {
    if (std::cmp_greater_equal(levels_.size(), json_depth_max)) return refuse("this JSON is nested too deeply");
    levels_.push_back({.is_object = is_object});
    return true;
  }
  bool close(value finished) {
    levels_.pop_back();
    return add(std::move(finished));
  }
  bool add_decimal(std::string_view text) {
    auto exact = connect::parse_decimal(text);
    if (!exact) return refuse(exact.error().message);
    if (std::cmp_greater(exact->scale(), 2 * number_length_max)) return refuse("a JSON number is too close to zero");
    if (!keeps_notation_) return add(*std::move(exact));
    auto written = with_notation(*exact, text);
    if (!written)
      return refuse("the JSON number " + std::string(text.substr(0, 50)) + " can't be kept as it is written");
    return add(*std::move(written));
  }
  bool add(value item) {
    if (levels_.empty()) {
      document_ = std::move(item);
    } else if (level& parent = levels_.back(); !parent.is_object) {
      parent.items.push_back(std::move(item));
    } else if (const std::size_t at = parent.position_of_name(); at < parent.entries.size()) {
      parent.entries[at].second = std::move(item);
    } else {
      parent.entries.emplace_back(std::move(parent.name), std::move(item));
    }
    return true;
  }

  json_fractions fractions_;
  bool keeps_notation_;
  std::vector<level> levels_;
  value document_;
  std::string failure_;
};

result<value> build_value(std::string_view text, value_builder builder) {
  quick_json_reader quick(text, [&](std::string_view number) { return builder.number_of(number); });
  if (auto document = quick.read()) return *std::move(document);
  // The parser takes a zero byte for the end. Allow that of a C string, but no data after it.
  if (const std::size_t zero = text.find('\0'); text.find_first_not_of('\0', zero) != std::string_view::npos) {
    return connect::bad_data("this isn't JSON from byte " + std::to_string(zero + 1) + " on");
  }
  if (!nlohmann::json::sax_parse(text.begin(), text.end(), &builder)) return connect::bad_data(builder.failure());
  return builder.take();
}

}  // namespace

result<value> parse_json(std::string_view text, json_fractions fractions) {
  return build_value(text, {fractions, false});
}

result<value> parse_record_json(std::string_view text) {
  return build_value(text, {json_fractions::float64, true});
}

}  // namespace moldau::data
