#include "admin/console/number_formats.hpp"

#include <fmt/format.h>

#include <bit>
#include <cstdint>

#include "moldau/connect/config.hpp"
#include "sql/records/simple_forms.hpp"

namespace moldau::console {
namespace {

std::size_t number_size_bytes(std::string_view format) {
  return format == "int32" ? sizeof(std::int32_t) : sizeof(std::int64_t);
}

std::optional<std::int64_t> bits_of_number(std::string_view format, std::string_view text) {
  if (format == "int32") return connect::detail::parse<std::int32_t>(text);
  if (format == "int64") return connect::detail::parse<std::int64_t>(text);
  return connect::detail::parse<double>(text).transform([](double one) { return std::bit_cast<std::int64_t>(one); });
}

}  // namespace

result<std::string> decode_number(std::string_view format, bytes_view bytes) {
  MOLDAU_TRY_ASSIGN(const records::form as, records::parse_form(format));
  const auto got = records::read_simple_form(as, bytes);
  if (!got) return fail(errc::invalid_argument, got.error().message);
  return as == records::form::float64 ? fmt::format("{}", got->value.number()) : std::to_string(got->value.integer());
}

result<std::string> encode_number(std::string_view format, std::string_view text) {
  const auto bits = bits_of_number(format, connect::detail::trim(text));
  if (!bits) return fail(errc::invalid_argument, fmt::format("It isn't a number of the type {}.", format));
  std::string out;
  for (std::size_t left = number_size_bytes(format); left-- > 0;) {
    out.push_back(static_cast<char>(static_cast<std::uint64_t>(*bits) >> (8 * left)));
  }
  return out;
}

}  // namespace moldau::console
