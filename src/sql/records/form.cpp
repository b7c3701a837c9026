#include "sql/records/form.hpp"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <array>
#include <utility>

namespace moldau::records {
namespace {

constexpr auto form_names = std::to_array<std::string_view>({"auto", "registry", "avro", "protobuf", "json_schema",
                                                             "envelope", "json", "string", "bytes", "int32", "int64",
                                                             "double", "windowed", "session", "consumer_offsets"});
static_assert(form_names.size() == std::to_underlying(form::consumer_offsets) + 1);

}  // namespace

std::string_view name_of(form one) {
  return form_names[std::to_underlying(one)];
}

result<form> parse_form(std::string_view name) {
  if (name == "text") return form::text;
  if (name == "hex") return form::bytes;
  const auto found = std::ranges::find(form_names, name);
  if (found != form_names.end()) return static_cast<form>(found - form_names.begin());
  return fail(errc::invalid_argument,
              fmt::format("'{}' is no type of keys and values: there are {}", name, fmt::join(form_names, ", ")));
}

}  // namespace moldau::records
