#include <algorithm>
#include <nlohmann/json.hpp>
#include <unordered_map>
#include <utility>
#include <vector>

#include "core/values/json.hpp"
#include "core/values/quick_json_reader.hpp"
#include "core/values/written_numbers.hpp"
#include "moldau/connect/connector.hpp"

namespace moldau::values {
namespace {

using connect::value;

/// Objects with more members than this find equal names by a hash table.
constexpr std::size_t linear_search_max = 16;

/// Builds a value from the events of nlohmann's parser.
class value_builder {
 public:
  explicit value_builder(json_number_rules numbers) : numbers_(numbers) {}

  bool null() { return add({}); }
  bool boolean(bool truth) { return add(truth); }
  /// The parser calls this for numbers with a minus sign.
  bool number_integer(std::int64_t number) { return add(number == 0 ? numbers_.negative_zero() : number); }
  bool number_unsigned(std::uint64_t number) {
    return std::in_range<std::int64_t>(number) ? add(static_cast<std::int64_t>(number))
                                               : number_float(static_cast<double>(number), std::to_string(number));
  }
  bool number_float(double number, std::string_view text) {
    auto converted = numbers_.convert(number, text);
    return converted ? add(*std::move(converted)) : refuse(converted.error().message);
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

  json_number_rules numbers_;
  std::vector<level> levels_;
  value document_;
  std::string failure_;
};

}  // namespace

result<value> quick_json_reader::parse(std::string_view text) {
  if (auto document = read(text)) return *std::move(document);
  // The parser takes a zero byte for the end. Allow that of a C string, but no data after it.
  if (const std::size_t zero = text.find('\0'); text.find_first_not_of('\0', zero) != std::string_view::npos) {
    return connect::bad_data("this isn't JSON from byte " + std::to_string(zero + 1) + " on");
  }
  value_builder builder(numbers_);
  if (!nlohmann::json::sax_parse(text.begin(), text.end(), &builder)) return connect::bad_data(builder.failure());
  return builder.take();
}

result<value> parse_json(std::string_view text, json_fractions fractions) {
  return quick_json_reader({.fractions = fractions}).parse(text);
}

result<value> parse_record_json(std::string_view text) {
  return quick_json_reader({.keeps_notation = true}).parse(text);
}

}  // namespace moldau::values
