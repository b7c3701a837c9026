#include "streams/runtime/context_reader.hpp"

#include <algorithm>
#include <optional>

#include "streams/runtime/failures.hpp"
#include "streams/topology/serde_topics.hpp"

namespace moldau::streams {
namespace {

constexpr std::string_view key_id_header = "__key_schema_id";
constexpr std::string_view value_id_header = "__value_schema_id";

result<void> read_in_context(const detail::context_serde* with, any_value& into, std::optional<bytes_view> from,
                             const serde_context& place) {
  result<void> done;
  try {
    done = with != nullptr && from ? with->read_in(place, *from, into) : into.read(from);
  } catch (...) {
    done = fail(errc::malformed, current_exception_text());
  }
  if (!done) done.error().message.insert(0, place.is_key ? "the key can't be read: " : "the value can't be read: ");
  return done;
}

}  // namespace

std::unique_ptr<context_reader> context_reader::make(const topology_parts& parts, const source_spec& source) {
  if (as_context_serde(source.key) == nullptr && as_context_serde(source.value) == nullptr) return nullptr;
  if (source.form != value_form::plain || (!source.topics.empty() && parts.is_internal(source.topics.front()))) {
    return nullptr;
  }
  auto out = std::make_unique<context_reader>();
  out->keys_ = as_context_serde(source.key);
  out->values_ = as_context_serde(source.value);
  out->is_changelog_ = std::ranges::any_of(
      parts.stores, [&](const auto& each) { return std::ranges::count(source.topics, each.second.source_topic) > 0; });
  return out;
}

result<void> context_reader::read(std::string_view topic, const record_view& record, any_value& key,
                                  any_value& value) const {
  for (const header_view& header : record.headers) {
    // Such a key has other bytes than those that Streams writes, and so another partition.
    if (keys_ != nullptr && record.key && header.key == key_id_header) {
      return fail(errc::malformed, "the key's schema id is in a header, and Streams needs it before the key");
    }
    if (values_ != nullptr && record.value && is_changelog_ && header.key == value_id_header) {
      return fail(errc::malformed,
                  "the value's schema id is in a header, which a global or optimized table can't keep: read the topic "
                  "as a stream, and call to_table()");
    }
  }
  MOLDAU_TRY(read_in_context(keys_, key, record.key, {.topic = topic, .is_key = true, .headers = record.headers}));
  return read_in_context(values_, value, record.value, {.topic = topic, .headers = record.headers});
}

std::span<const header_view> context_reader::headers_to_forward(const record_view& record) {
  if (values_ == nullptr) return record.headers;
  headers_.assign(record.headers.begin(), record.headers.end());
  std::erase_if(headers_, [](const header_view& each) { return each.key == value_id_header; });
  return headers_;
}

}  // namespace moldau::streams
