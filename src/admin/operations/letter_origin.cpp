#include "admin/operations/letter_origin.hpp"

#include <algorithm>

#include "moldau/connect/config.hpp"

namespace moldau::operations {
namespace {

struct failure_headers {
  std::string_view prefix;
  /// Spring writes numbers in binary, with the highest byte first.
  bool has_binary_numbers = false;
  /// Each of Spring's retry topics adds its own name, so the first one is the origin.
  bool keeps_first = false;
};

constexpr std::string_view share_failure_prefix = "__dlq.errors.";
constexpr failure_headers failure_header_kinds[] = {{"__connect.errors."},
                                                    {"__streams.errors."},
                                                    {"__http.errors."},
                                                    {share_failure_prefix},
                                                    {"kafka_dlt-original-", true},
                                                    {"kafka_dlt-exception-"},
                                                    {"kafka_dlt-key-exception-"},
                                                    {"kafka_original-", true, true},
                                                    {"kafka_exception-"},
                                                    {"kafka_key-exception-"},
                                                    {"retry_topic-"}};

const failure_headers* find_failure_kind(std::string_view header) {
  const auto* const found =
      std::ranges::find_if(failure_header_kinds, [&](const auto& one) { return header.starts_with(one.prefix); });
  return found == std::end(failure_header_kinds) ? nullptr : found;
}

template <typename Number>
std::optional<Number> read_origin_number(std::string_view bytes, bool is_binary) {
  if (!is_binary) return connect::detail::parse<Number>(bytes);
  if (bytes.size() != sizeof(Number)) return std::nullopt;
  std::uint64_t out = 0;
  for (const char byte : bytes) out = (out << 8U) | static_cast<unsigned char>(byte);
  return static_cast<Number>(out);
}

}  // namespace

bool describes_failure(std::string_view header) {
  return find_failure_kind(header) != nullptr;
}

std::optional<letter_origin> find_letter_origin(const record_view& record) {
  std::optional<letter_origin> out;
  bool is_of_share_group = false;
  bool has_content = record.key || record.value;
  for (const header_view& header : record.headers) {
    const failure_headers* const kind = find_failure_kind(header.key);
    has_content = has_content || kind == nullptr;
    if (kind == nullptr) continue;
    if (!out) out.emplace();
    is_of_share_group = kind->prefix == share_failure_prefix;
    const std::string_view name = header.key.substr(kind->prefix.size());
    const std::string_view text = as_text(header.value.value_or(bytes_view()));
    if (name == "topic" && (!kind->keeps_first || out->topic.empty())) out->topic = text;
    if (name == "partition" && (!kind->keeps_first || !out->partition))
      out->partition = read_origin_number<std::int32_t>(text, kind->has_binary_numbers);
    if (name == "offset" && (!kind->keeps_first || !out->offset))
      out->offset = read_origin_number<std::int64_t>(text, kind->has_binary_numbers);
    if (name == "message" || name == "exception.message") out->reason = text;
    if (name == "store") out->is_from_store = true;
  }
  if (out) out->is_reference = is_of_share_group && !has_content;
  return out;
}

}  // namespace moldau::operations
