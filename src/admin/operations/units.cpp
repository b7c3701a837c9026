#include "admin/operations/units.hpp"

#include <algorithm>
#include <charconv>
#include <cstddef>
#include <cstdint>
#include <string_view>
#include <utility>

#include "core/config/definition.hpp"
#include "core/config/text.hpp"

namespace moldau::operations {
namespace {

/// A space may come before the unit.
std::string_view unit_suffix(std::string_view text) {
  text.remove_prefix(std::min(text.find_first_not_of("0123456789."), text.size()));
  return text.substr(text.starts_with(' ') ? 1 : 0);
}

std::string scale_amount(const std::string& text, std::int64_t factor, std::int64_t divisor) {
  std::string digits = text.substr(0, text.find_first_not_of("0123456789."));
  if (const std::size_t point = digits.find('.'); point != std::string::npos) {
    digits.erase(point, 1);
    for (std::size_t i = point; i < digits.size(); ++i) {
      if (__builtin_mul_overflow(divisor, 10, &divisor)) return text;
    }
  }
  std::int64_t amount = 0;
  const auto [end, code] = std::from_chars(digits.data(), digits.data() + digits.size(), amount);
  if (code != std::errc() || end != digits.data() + digits.size()) return text;
  if (__builtin_mul_overflow(amount, factor, &amount) || amount % divisor != 0) return text;
  return std::to_string(amount / divisor);
}

std::string scale_time(const std::string& text, std::int64_t result_unit_ms) {
  constexpr std::pair<std::string_view, std::int64_t> units[] = {
      {"ms", 1}, {"s", 1000}, {"m", 60'000}, {"h", 3'600'000}, {"d", 86'400'000}, {"w", 604'800'000}};
  for (const auto& [name, unit_ms] : units) {
    if (unit_suffix(text) == name) return scale_amount(text, unit_ms, result_unit_ms);
  }
  return text;
}

/// A plugin's property may take any text, so it stays as it was written.
bool is_built_in_property(const std::string& name) {
  return config::find_topic_definition(name) != nullptr || config::find_broker_definition(name) != nullptr ||
         config::find_dynamic_only_definition(name) != nullptr || name.ends_with("_byte_rate") ||
         name.starts_with("consumer.") || name.starts_with("share.") || name.starts_with("streams.") ||
         name.starts_with("moldau.");
}

}  // namespace

std::string to_bytes_text(const std::string& text) {
  const std::string unit = config::upper_case(unit_suffix(text));
  std::int64_t factor = 1;
  for (const std::string prefix : {"K", "M", "G", "T"}) {
    factor *= 1024;
    if (unit == prefix || unit == prefix + "B" || unit == prefix + "I" || unit == prefix + "IB")
      return scale_amount(text, factor, 1);
  }
  return text;
}

std::string to_milliseconds_text(const std::string& text) {
  return scale_time(text, 1);
}

std::string to_seconds_text(const std::string& text) {
  return scale_time(text, 1000);
}

void convert_units(std::map<std::string, std::string>& properties) {
  for (auto& [name, value] : properties) {
    if (!is_built_in_property(name)) continue;
    if (name.ends_with(".ms")) {
      value = to_milliseconds_text(value);
    } else if (name.ends_with(".seconds")) {
      value = to_seconds_text(value);
    } else if (name.contains("byte") || name.ends_with(".throttled.rate") || name.ends_with(".buffer.size")) {
      value = to_bytes_text(value);
    }
  }
}

}  // namespace moldau::operations
