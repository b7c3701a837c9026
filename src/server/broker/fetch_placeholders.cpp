#include "server/broker/fetch_placeholders.hpp"

#include <algorithm>
#include <array>
#include <optional>
#include <variant>
#include <vector>

#include "core/config/mirror_marker.hpp"
#include "core/config/topic_origin.hpp"
#include "core/wire/record_batch.hpp"
#include "core/wire/record_control.hpp"
#include "server/metadata/image.hpp"

namespace moldau::broker {
namespace {

/// The most bytes of a file that one read searches: the clients' usual limit for a partition.
constexpr std::uint64_t placeholder_window_bytes = 1U << 20U;
/// The same while the responses' memory is used up.
constexpr std::uint64_t small_placeholder_window_bytes = 16U << 10U;

bool is_placeholder_batch(const wire::batch_view& batch) {
  return batch.size_bytes() == wire::batch_layout::header_size && !batch.is_legacy() && batch.record_count() == 0 &&
         !batch.has_producer_id() && batch.is_crc_ok();
}

bool has_placeholder_batch(bytes_view batches) {
  wire::batch_iterator walk(batches);
  for (auto batch = walk.next(); batch && *batch; batch = walk.next()) {
    if (is_placeholder_batch(**batch)) return true;
  }
  return false;
}

bool can_precede_placeholders(const wire::batch_header& first, const metadata::config_map& settings) {
  // A mirrored batch has its source's leader epoch in a negative sequence.
  if (!first.has_producer_id() && (first.record_count == 0 || first.base_sequence < wire::no_sequence)) return true;
  if (settings.contains(config::mirror_property)) return true;
  const auto text = settings.find(config::origin_property);
  const auto origin = text == settings.end() ? std::nullopt : config::topic_origin::parse(text->second);
  return origin && first.max_timestamp_ms <= origin->copied_ms;
}

shared_bytes make_marker_for(const wire::batch_view& placeholder, wire::batch_builder& builder,
                             wire::codec_context& codecs) {
  builder.begin(
      {.base_offset = placeholder.base_offset(), .leader_epoch = placeholder.leader_epoch(), .is_control = true});
  const wire::control_key key = wire::encode_control_key(wire::control_record_type::commit);
  const auto value = wire::end_txn_marker{.type = wire::control_record_type::commit}.encode_value();
  // Some clients advance by the records' offsets, so the record takes the last one.
  const auto appended =
      builder.append_at(placeholder.last_offset(), placeholder.max_timestamp_ms(), bytes_view(key), bytes_view(value));
  auto marker = builder.finish(codecs);
  return appended && marker ? *std::move(marker) : shared_bytes::copy_of(placeholder.bytes());
}

/// Makes `into` the whole batches of `parts`, up to `max_bytes` but at least one. Returns whether any bytes are left.
bool rewrite_with_markers(const std::vector<shared_bytes>& parts, std::uint64_t max_bytes, storage::read_result& into) {
  wire::batch_builder builder(2 * wire::batch_layout::header_size);
  wire::codec_context codecs;
  std::vector<std::byte> out;
  std::uint64_t taken_bytes = 0;
  bool is_full = false;
  for (const shared_bytes& part : parts) {
    wire::batch_iterator walk(part);
    for (auto batch = walk.next(); batch && *batch && !is_full; batch = walk.next()) {
      const shared_bytes marker =
          is_placeholder_batch(**batch) ? make_marker_for(**batch, builder, codecs) : shared_bytes();
      const bytes_view next = marker.empty() ? (*batch)->bytes() : marker.view();
      is_full = !out.empty() && out.size() + next.size() > max_bytes;
      if (is_full) break;
      out.insert(out.end(), next.begin(), next.end());
      taken_bytes += (*batch)->size_bytes();
    }
    is_full = is_full || !walk.rest().empty();
  }
  const bool is_cut = taken_bytes < into.size_bytes;
  into = {.chunks = {shared_bytes::copy_of(out)}, .size_bytes = out.size()};
  return is_cut;
}

/// The size of the window's whole batches. If it has none, the size of its first.
std::uint64_t size_of_searched_batches(bytes_view window) {
  wire::batch_iterator walk(window);
  for (auto batch = walk.next(); batch && *batch;) batch = walk.next();
  const std::size_t whole_bytes = window.size() - walk.rest().size();
  return whole_bytes > 0 ? whole_bytes : wire::batch_size(window).value_or(window.size());
}

}  // namespace

bool may_have_placeholders(const storage::read_result& records, const metadata::image& image, std::string_view topic) {
  if (records.chunks.empty()) return false;
  const auto* range = std::get_if<rt::file_range>(&records.chunks.front());
  if (range == nullptr) {
    return std::ranges::any_of(records.chunks, [](const rt::chunk& one) {
      const auto* batches = std::get_if<shared_bytes>(&one);
      return batches != nullptr && has_placeholder_batch(*batches);
    });
  }
  std::array<std::byte, wire::batch_layout::header_size> front{};
  if (range->size_bytes < front.size()) return false;
  const metadata::config_map& settings = image.config_of(metadata::config_resource_type::topic, topic);
  const bool is_copy = settings.contains(config::mirror_property) || settings.contains(config::origin_property);
  if (range->source->read_resident(range->position, front) != front.size()) return is_copy;
  const auto first = wire::batch_header::decode(front);
  return first ? can_precede_placeholders(*first, settings) : is_copy;
}

rt::task<bool> replace_placeholders(storage::log& log, storage::read_result& records, storage::read_options wanted) {
  std::vector<shared_bytes> parts;
  for (const rt::chunk& one : records.chunks) {
    if (!std::holds_alternative<shared_bytes>(one)) break;
    parts.push_back(std::get<shared_bytes>(one));
  }
  if (!parts.empty()) co_return rewrite_with_markers(parts, wanted.max_bytes, records);

  rt::file_range range = std::get<rt::file_range>(records.chunks.front());
  const std::uint64_t most = wanted.may_hold_memory ? placeholder_window_bytes : small_placeholder_window_bytes;
  shared_bytes window = shared_bytes::allocate(std::min(range.size_bytes, most));
  result<std::size_t> got = range.source->read_resident(range.position, window.writable());
  if (got != window.size())
    got = co_await log.disk_world().offload([&] { return range.source->read_at(range.position, window.writable()); });
  // Sending the range meets the same error.
  if (got != window.size()) co_return false;
  if (has_placeholder_batch(window)) {
    parts.push_back(std::move(window));
    co_return rewrite_with_markers(parts, wanted.max_bytes, records);
  }
  if (window.size() == records.size_bytes) co_return false;
  range.size_bytes = std::min(range.size_bytes, size_of_searched_batches(window));
  records = {.chunks = {range}, .size_bytes = range.size_bytes};
  co_return true;
}

}  // namespace moldau::broker
