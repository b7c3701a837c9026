#include "server/storage/segments/segment_times.hpp"

#include <limits>

#include "server/storage/batch_walk.hpp"
#include "server/storage/file_names.hpp"
#include "server/storage/locate.hpp"

namespace moldau::storage {

result<segment_times> read_segment_times(rt::file_system& files, segment& in, const base::logger& log) {
  MOLDAU_TRY_ASSIGN(const auto file, in.log_file.open(files, in.path(names::log), rt::open_mode::write));
  MOLDAU_TRY_ASSIGN(const std::uint64_t size, file->size());
  segment_times out;
  const auto first = read_batch_info(*file, access::blocking, 0, size);
  if (!first && first.error().code == errc::io_error) return std::unexpected<error>(first.error());
  if (first && *first) out.first_ms = (*first)->max_timestamp_ms;
  MOLDAU_TRY_ASSIGN(const auto told, sealed_time_floor(files, in, std::numeric_limits<std::int64_t>::max(), size));
  const bool has_entry = told && told->entry.timestamp_ms >= 0;
  time_position& found = out.largest;
  found = has_entry ? told->entry : time_position{.timestamp_ms = -1, .offset = in.base};
  if (has_entry && found.timestamp_ms == in.summarized_max_timestamp_ms) return out;
  const std::int64_t indexed_ms = found.timestamp_ms;
  batch_walk walk(*file, has_entry ? told->position : 0, size);
  while (true) {
    const auto batch = walk.next_header();
    if (!batch && batch.error().code != errc::corrupt_message) return std::unexpected<error>(batch.error());
    // Damage in the log itself is reported by its readers.
    if (!batch || !*batch) break;
    if ((*batch)->max_timestamp_ms() > found.timestamp_ms) {
      found = {(*batch)->max_timestamp_ms(), (*batch)->last_offset()};
    }
  }
  if (found.timestamp_ms > indexed_ms)
    log.warn("{} contradicts its log, from which the timestamps are read instead", in.path(names::time_index));
  return out;
}

}  // namespace moldau::storage
