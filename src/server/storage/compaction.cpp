#include "server/storage/compaction.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <limits>

#include "core/wire/batch_builder.hpp"
#include "core/wire/batch_rewriter.hpp"
#include "core/wire/record_control.hpp"
#include "core/wire/record_reader.hpp"
#include "core/wire/record_scanner.hpp"
#include "server/storage/batch_walk.hpp"
#include "server/storage/file_names.hpp"
#include "server/storage/folder_scan.hpp"
#include "server/storage/locate.hpp"

namespace moldau::storage {

namespace {

constexpr std::array suffixes{names::log, names::offset_index, names::time_index, names::txn_index};

bool is_abort(const wire::batch_view& batch) {
  if (batch.is_legacy() || batch.compression() != wire::codec::none) return false;
  auto reader = wire::record_reader::over(batch.header(), batch.payload());
  record_view record;
  const auto any = reader.next(record);
  if (!any || !*any) return false;
  const auto type = wire::decode_control_key(record.key);
  return type && *type == wire::control_record_type::abort;
}

/// The free space of a log's disk, and how much of it compaction leaves alone.
struct cleaner_space {
  std::uint64_t total_bytes = 0;
  std::uint64_t usable_bytes = 0;
  std::uint64_t kept_bytes = 0;

  [[nodiscard]] std::uint64_t room_bytes() const { return usable_bytes - std::min(usable_bytes, kept_bytes); }
};

/// Nothing if the disk doesn't say. Blocks.
std::optional<cleaner_space> read_cleaner_space(rt::file_system& files, const compaction_plan& plan,
                                                const std::string& directory) {
  const auto space = files.space_of(directory);
  if (!space || space->total_bytes == 0) return std::nullopt;
  const std::uint64_t reserve = plan.write_reserve ? plan.write_reserve(space->total_bytes) : 0;
  // Followers pause at half of the reserve, and producers resume a sixteenth above it.
  const std::uint64_t for_writers = plan.may_use_reserve ? reserve / 8 * 5 : reserve + reserve / 8;
  // Even without a reserve: an append that fails for lack of space takes the directory offline.
  constexpr std::uint64_t least_kept_bytes_max = 16U << 20U;
  return cleaner_space{.total_bytes = space->total_bytes,
                       .usable_bytes = space->usable_bytes,
                       .kept_bytes = std::max(for_writers, std::min(space->total_bytes / 64, least_kept_bytes_max))};
}

/// Writes one `.cleaned` segment.
class cleaned_writer {
 public:
  cleaned_writer(rt::file_system& files, const compaction_plan& plan, const std::string& directory, offset base)
      : files_(files),
        plan_(plan),
        out_(std::make_shared<segment>(directory, base)),
        index_interval_(plan.options.index_interval_bytes) {
    out_->indexes = std::make_unique<active_indexes>(base);
    out_->largest_time = time_position{};
  }

  result<void> open() {
    constexpr std::size_t files_at_once = 4;
    MOLDAU_TRY(check_descriptors(files_.open_files(), files_at_once));
    for (const auto& [slot, suffix] :
         {std::pair(&out_->log_file, names::log), std::pair(&out_->offset_file, names::offset_index),
          std::pair(&out_->time_file, names::time_index)}) {
      const std::string path = out_->path(suffix) + std::string(names::cleaned);
      MOLDAU_TRY(slot->open(files_, path, rt::open_mode::create_empty));
    }
    return {};
  }
  result<void> write(bytes_view batch) {
    MOLDAU_TRY(write_piece(0, batch));
    const wire::batch_view view(batch);
    end_batch(batch.size(), view.last_offset(), view.max_timestamp_ms());
    return {};
  }
  /// `position` counts from the start of the next batch.
  result<void> write_piece(std::uint64_t position, bytes_view piece) {
    MOLDAU_TRY(check_space(out_->size + position, piece.size()));
    const auto file = out_->log_file.get();
    MOLDAU_TRY(file->write_at(out_->size + position, piece));
    // One sync of the whole segment would take the disk for seconds, whatever the scheduler allows.
    constexpr std::uint64_t sync_step_bytes = 8U << 20U;
    unsynced_bytes_ += piece.size();
    if (unsynced_bytes_ < sync_step_bytes) return {};
    unsynced_bytes_ = 0;
    return file->sync_data();
  }
  void end_batch(std::uint64_t size_bytes, offset last, std::int64_t max_timestamp_ms) {
    out_->on_batch(out_->size, size_bytes, last, max_timestamp_ms, index_interval_);
    out_->size += size_bytes;
  }
  [[nodiscard]] std::uint64_t size_bytes() const { return out_->size; }
  result<std::shared_ptr<segment>> finish(std::vector<aborted_entry> aborted, std::int64_t modified_ms) {
    out_->modified_ms = modified_ms;
    out_->indexes->times.maybe_append(*out_->largest_time);
    out_->aborted = std::move(aborted);
    const index_write indexes = take_index_write(*out_);
    if (!indexes.aborted.empty()) {
      const std::string path = out_->path(names::txn_index) + std::string(names::cleaned);
      MOLDAU_TRY_ASSIGN(const auto file, files_.open(path, rt::open_mode::create_empty));
      MOLDAU_TRY(file->write_at(0, indexes.aborted));
      MOLDAU_TRY(file->sync());
    }
    // `write_indexes` would cut the transaction index of that name, which the old segment needs until it is replaced.
    MOLDAU_TRY(out_->offset_file.get()->write_at(0, indexes.offsets));
    MOLDAU_TRY(out_->time_file.get()->write_at(0, indexes.times));
    MOLDAU_TRY(out_->log_file.get()->sync());
    MOLDAU_TRY(out_->offset_file.get()->sync());
    MOLDAU_TRY(out_->time_file.get()->sync());
    MOLDAU_TRY(files_.sync_directory(out_->directory()));
    out_->indexes.reset();
    out_->written = out_->synced = out_->size;
    out_->created = true;
    return std::move(out_);
  }

 private:
  /// Compaction gives up before it takes the room that producers need.
  result<void> check_space(std::uint64_t position, std::uint64_t bytes) {
    constexpr std::uint64_t step_bytes_max = 4U << 20U;
    if (position + bytes <= checked_to_) return {};
    const auto space = read_cleaner_space(files_, plan_, out_->directory());
    if (!space) return {};
    if (space->room_bytes() < bytes) {
      return fail(
          errc::disk_full,
          fmt::format("its disk has no room for a compacted segment, and must keep {} bytes free", space->kept_bytes));
    }
    checked_to_ = position + bytes + std::min((space->room_bytes() - bytes) / 2, step_bytes_max);
    return {};
  }

  rt::file_system& files_;
  const compaction_plan& plan_;
  std::shared_ptr<segment> out_;
  std::uint64_t checked_to_ = 0;
  std::uint64_t unsynced_bytes_ = 0;
  std::uint32_t index_interval_;
};

/// Decides what stays of one batch.
class batch_filter {
 public:
  batch_filter(const compaction_plan& plan, const offset_map& map, offset mapped_end, compaction_state& state)
      : plan_(plan), map_(map), mapped_end_(mapped_end), state_(state) {}

  result<void> filter(const wire::batch_view& batch, cleaned_writer& to) {
    const bool empty_marker = batch.is_control() && state_.transactions.ends_empty(batch);
    const bool aborted = !batch.is_control() && state_.transactions.is_aborted(batch);
    const auto horizon = batch.delete_horizon_ms();
    // A marker whose transaction is gone stays until readers that have its records can have read it too. One without
    // its record has been through that.
    const bool expired_marker =
        empty_marker && (batch.header().record_count == 0 || (horizon && *horizon <= plan_.now_ms));
    if (aborted || (expired_marker && try_purge())) return drop(batch, to);
    if (batch.is_control() && (!empty_marker || horizon || expired_marker)) return to.write(batch.bytes());

    MOLDAU_TRY_ASSIGN(const survivors kept, find_survivors(batch));
    if (kept.planned && kept.as_is.header().record_count == 0) return drop(batch, to);
    const bool needs_horizon = (kept.has_tombstone || batch.is_control()) && !horizon;
    if (kept.is_all && !needs_horizon) return to.write(batch.bytes());
    MOLDAU_TRY(kept.planned);
    return rewrite(batch, needs_horizon ? kept.with_new_horizon : kept.as_is, to);
  }

 private:
  /// The records of a batch that stay. Timestamps are encoded relative to the delete horizon, so their size depends on
  /// it.
  struct survivors {
    wire::rewrite_plan as_is;
    wire::rewrite_plan with_new_horizon;
    bool is_all = true;
    bool has_tombstone = false;
    /// A batch whose offsets don't ascend can't be rewritten, but it can stay as it is.
    result<void> planned = {};
  };

  /// Nothing if it lies beyond the clock's range. The tombstones then stay for good, as in Kafka.
  [[nodiscard]] std::optional<std::int64_t> new_delete_horizon_ms() const {
    if (plan_.options.delete_retention_ms > std::numeric_limits<std::int64_t>::max() - plan_.now_ms)
      return std::nullopt;
    return plan_.now_ms + plan_.options.delete_retention_ms;
  }

  result<survivors> find_survivors(const wire::batch_view& batch) {
    MOLDAU_TRY_ASSIGN(auto scanner, wire::record_scanner::open(batch, state_.codecs));
    wire::record_head record;
    survivors out{.as_is = {batch, batch.delete_horizon_ms()}, .with_new_horizon = {batch, new_delete_horizon_ms()}};
    while (true) {
      MOLDAU_TRY_ASSIGN(const bool more, scanner.next(record));
      if (!more) return out;
      if (!keeps(batch, record)) {
        out.is_all = false;
        continue;
      }
      out.has_tombstone |= !record.has_value();
      if (out.planned) out.planned = out.as_is.add(record);
      if (out.planned) out.planned = out.with_new_horizon.add(record);
    }
  }

  /// Whether an expired tombstone or marker may be removed; notes the outcome.
  [[nodiscard]] bool try_purge() {
    (plan_.may_purge ? state_.has_purged : state_.has_held_purge) = true;
    return plan_.may_purge;
  }

  [[nodiscard]] bool is_last_of_producer(const wire::batch_view& batch) const {
    if (!batch.has_producer_id()) return false;
    const auto it = plan_.last_of_producer.find(batch.producer_id());
    return it != plan_.last_of_producer.end() && it->second == batch.last_offset();
  }

  [[nodiscard]] bool keeps(const wire::batch_view& batch, const wire::record_head& record) {
    if (batch.is_control() || record.offset >= mapped_end_) return true;
    if (!record.key) return false;
    const auto latest = map_.get(*record.key);
    if (latest && record.offset < *latest) return false;
    if (record.has_value()) return true;
    const auto horizon = batch.delete_horizon_ms();
    if (!horizon || plan_.now_ms < *horizon) return true;
    // Without the key in the map, older values might stay.
    return (!latest && plan_.may_purge) || !try_purge();
  }

  /// The batch with only its surviving records, their offsets, and where wanted a delete horizon (KIP-534). Formats
  /// before 2 can say neither that an offset is gone nor when a tombstone may go, so this makes a batch of magic 2.
  result<void> rewrite(const wire::batch_view& batch, const wire::rewrite_plan& kept, cleaned_writer& to) {
    MOLDAU_TRY_ASSIGN(auto scanner, wire::record_scanner::open(batch, state_.codecs));
    wire::batch_rewriter rewriter(
        kept, state_.codecs, [&](std::size_t position, bytes_view piece) { return to.write_piece(position, piece); });
    wire::record_head record;
    while (true) {
      MOLDAU_TRY_ASSIGN(const bool more, scanner.next(record));
      if (!more) break;
      if (keeps(batch, record)) MOLDAU_TRY(rewriter.append(record, scanner));
    }
    MOLDAU_TRY_ASSIGN(const wire::batch_header written, rewriter.finish());
    to.end_batch(written.size_bytes(), written.last_offset(), written.max_timestamp_ms);
    return {};
  }

  /// Nothing of it stays but, where it has its producer's last sequence number, the header.
  result<void> drop(const wire::batch_view& batch, cleaned_writer& to) {
    if (batch.is_legacy() || !is_last_of_producer(batch)) return {};
    return to.write(wire::empty_batch(batch.header()));
  }

  const compaction_plan& plan_;
  const offset_map& map_;
  offset mapped_end_;
  compaction_state& state_;
};

/// The segment doesn't keep the file open, since a log may have more segments than the process has descriptors.
result<std::shared_ptr<rt::file>> open_log(rt::file_system& files, const segment& one) {
  if (auto file = one.log_file.get()) return file;
  return files.open(one.path(names::log), rt::open_mode::read);
}

/// A segment that is compacted ends with a whole batch. Where one seems to be cut short its length is damaged, and to
/// stop there would drop all that follows. A damaged key could remove another key's value, and a rewritten batch would
/// get a valid checksum, so each batch is checked.
result<std::optional<wire::batch_view>> next_of(batch_walk& walk, const segment& of) {
  MOLDAU_TRY_ASSIGN(const auto batch, unreadable_as_damage(walk.next()));
  if (batch && !batch->is_crc_ok()) {
    return fail(errc::corrupt_message, fmt::format("the batch at position {} of {} has a wrong checksum",
                                                   walk.position(), of.path(names::log)));
  }
  if (batch || walk.next_position() == of.written) return batch;
  return fail(errc::corrupt_message,
              fmt::format("the batch at position {} of {} doesn't end", walk.next_position(), of.path(names::log)));
}

/// Adds the batch's tombstones below `end`, unless the map has later records of their keys. False once it is full.
result<bool> map_tombstones(const wire::batch_view& batch, offset end, wire::codec_context& codecs, offset_map& map) {
  MOLDAU_TRY_ASSIGN(auto reader, wire::record_scanner::open(batch, codecs));
  wire::record_head record;
  while (true) {
    MOLDAU_TRY_ASSIGN(const bool more, reader.next(record));
    if (!more || record.offset >= end) return true;
    if (!record.key || record.has_value() || map.get(*record.key) > record.offset) continue;
    if (!map.put(*record.key, record.offset)) return false;
  }
}

}  // namespace

compaction_transactions::compaction_transactions(std::vector<aborted_entry> aborted, std::vector<aborted_entry>* kept)
    : aborted_(std::move(aborted)), kept_(kept) {
  std::ranges::sort(aborted_, {}, &aborted_entry::first_offset);
}

void compaction_transactions::begin_up_to(offset at) {
  for (; next_ < aborted_.size() && aborted_[next_].first_offset <= at; ++next_) {
    open_[aborted_[next_].producer_id] = {.entry = aborted_[next_], .seen = false};
  }
}

bool compaction_transactions::is_aborted(const wire::batch_view& batch) {
  begin_up_to(batch.last_offset());
  if (!batch.is_transactional()) return false;
  const auto it = open_.find(batch.producer_id());
  if (it == open_.end()) {
    committed_.insert(batch.producer_id());
    return false;
  }
  it->second.seen = true;
  return true;
}

bool compaction_transactions::ends_empty(const wire::batch_view& batch) {
  begin_up_to(batch.last_offset());
  const auto it = open_.find(batch.producer_id());
  if (it != open_.end() && is_abort(batch)) {
    const open_abort done = it->second;
    open_.erase(it);
    // The index entry is needed as long as readers may hold the transaction's records.
    if (done.seen && kept_ != nullptr) kept_->push_back(done.entry);
    return !done.seen;
  }
  return committed_.erase(batch.producer_id()) == 0;
}

cleaner_job<result<offset>> fill_offset_map(rt::file_system& files, const compaction_plan& plan, offset_map& map) {
  // The markers of transactions that ended before the dirty part aren't read here: nothing would tell that what their
  // producers wrote later isn't aborted.
  std::vector<aborted_entry> aborted = plan.aborted;
  std::erase_if(aborted, [&](const aborted_entry& e) { return e.last_offset < plan.first_dirty; });
  compaction_transactions transactions(std::move(aborted), nullptr);
  wire::codec_context codecs;
  offset reached = plan.first_dirty;
  for (std::size_t i = 0; i < plan.segments.size(); ++i) {
    const offset next_base = plan.end_of(i);
    if (next_base <= plan.first_dirty) continue;
    segment& one = *plan.segments[i];
    MOLDAU_CO_TRY_ASSIGN(const auto file, open_log(files, one));
    batch_walk walk(*file, 0, one.written);
    while (true) {
      MOLDAU_CO_TRY(plan.go_on());
      MOLDAU_CO_TRY_ASSIGN(const auto batch, next_of(walk, one));
      if (!batch) break;
      co_yield batch->size_bytes();
      if (batch->is_control()) {
        transactions.ends_empty(*batch);
        continue;
      }
      if (transactions.is_aborted(*batch) || batch->last_offset() < plan.first_dirty) continue;
      MOLDAU_CO_TRY_ASSIGN(auto reader, wire::record_scanner::open(*batch, codecs));
      wire::record_head record;
      while (true) {
        MOLDAU_CO_TRY_ASSIGN(const bool more, reader.next(record));
        if (!more) break;
        if (!record.key || record.offset < plan.first_dirty) continue;
        // Full: what came before this record is cleaned now, the rest in the next round.
        if (!map.put(*record.key, record.offset)) co_return record.offset;
      }
      reached = batch->next_offset();
    }
    reached = std::max(reached, next_base);
  }
  co_return reached;
}

cleaner_job<result<void>> map_expired_tombstones(rt::file_system& files, const compaction_plan& plan, offset_map& map) {
  compaction_transactions transactions(plan.aborted, nullptr);
  wire::codec_context codecs;
  for (const auto& one : plan.segments) {
    if (one->base >= plan.first_dirty) break;
    MOLDAU_CO_TRY_ASSIGN(const auto file, open_log(files, *one));
    batch_walk headers(*file, 0, one->written);
    while (true) {
      MOLDAU_CO_TRY(plan.go_on());
      MOLDAU_CO_TRY_ASSIGN(const auto header, unreadable_as_damage(headers.next_header()));
      if (!header) break;
      co_yield wire::batch_layout::header_size;
      if (header->is_control()) {
        transactions.ends_empty(*header);
        continue;
      }
      const auto horizon = header->delete_horizon_ms();
      if (transactions.is_aborted(*header) || !horizon || plan.now_ms < *horizon) continue;
      batch_walk whole(*file, headers.position(), headers.next_position());
      MOLDAU_CO_TRY_ASSIGN(const auto batch, next_of(whole, *one));
      if (!batch) break;
      co_yield batch->size_bytes();
      MOLDAU_CO_TRY_ASSIGN(const bool has_room, map_tombstones(*batch, plan.first_dirty, codecs, map));
      if (!has_room) co_return result<void>{};
    }
  }
  co_return result<void>{};
}

std::vector<segment_group> take_groups(rt::file_system& files, compaction_plan& plan, offset end) {
  if (plan.segments.empty()) return {};
  const std::string& directory = plan.segments.front()->directory();
  if (const auto space = files.space_of(directory); space && plan.write_reserve) {
    plan.may_use_reserve = space->usable_bytes < plan.write_reserve(space->total_bytes);
  }
  std::uint64_t size_max = plan.options.segment_bytes;
  // Half of the room, since producers go on writing.
  if (const auto space = read_cleaner_space(files, plan, directory)) {
    size_max = std::min(size_max, space->room_bytes() / 2);
  }
  std::vector<segment_group> out;
  std::uint64_t size = 0;
  for (std::size_t i = 0; i < plan.segments.size(); ++i) {
    const auto& one = plan.segments[i];
    if (one->base >= end) break;
    // As far as offsets can be told relative to the segment's base.
    const bool in_reach = !out.empty() && (one->size == 0 || plan.end_of(i) - 1 - out.back().front()->base <=
                                                                 std::numeric_limits<std::int32_t>::max());
    const bool fits = in_reach && size + one->size <= size_max;
    if (!fits) {
      out.emplace_back();
      size = 0;
    }
    out.back().push_back(one);
    size += one->size;
  }
  plan.segments.clear();
  return out;
}

cleaner_job<result<std::shared_ptr<segment>>> clean_group(rt::file_system& files, const compaction_plan& plan,
                                                          const segment_group& group, const offset_map& map,
                                                          offset mapped_end, compaction_state& state) {
  cleaned_writer writer(files, plan, group.front()->directory(), group.front()->base);
  MOLDAU_CO_TRY(writer.open());
  batch_filter filter(plan, map, mapped_end, state);
  std::int64_t modified_ms = 0;
  state.kept_aborted.clear();
  state.has_purged = false;
  for (const auto& one : group) {
    modified_ms = one->modified_ms;
    MOLDAU_CO_TRY_ASSIGN(const auto file, open_log(files, *one));
    batch_walk walk(*file, 0, one->written);
    while (true) {
      MOLDAU_CO_TRY(plan.go_on());
      MOLDAU_CO_TRY_ASSIGN(const auto batch, next_of(walk, *one));
      if (!batch) break;
      const std::uint64_t before = writer.size_bytes();
      MOLDAU_CO_TRY(filter.filter(*batch, writer));
      co_yield batch->size_bytes() + writer.size_bytes() - before;
    }
  }
  co_return writer.finish(std::move(state.kept_aborted), modified_ms);
}

result<std::vector<std::string>> swap_in(rt::file_system& files, segment& cleaned, const segment_group& group) {
  const auto with = [](std::string path, std::string_view more) { return path.append(more); };
  // The log last: as long as it is called cleaned, the round counts as unfinished and is undone.
  for (auto suffix = suffixes.rbegin(); suffix != suffixes.rend(); ++suffix) {
    const std::string path = cleaned.path(*suffix);
    if (!files.exists(with(path, names::cleaned))) continue;
    MOLDAU_TRY(files.rename(with(path, names::cleaned), with(path, names::swap)));
  }
  MOLDAU_TRY(files.sync_directory(cleaned.directory()));
  std::vector<std::string> doomed;
  for (const auto& old : group) {
    std::vector<std::string> paths;
    for (const std::string_view suffix : suffixes) paths.push_back(old->path(suffix));
    if (old->base != cleaned.base) paths.push_back(old->path(names::snapshot));
    for (const std::string& path : paths) {
      if (!files.exists(path)) continue;
      MOLDAU_TRY(files.rename(path, with(path, names::deleted)));
      doomed.push_back(with(path, names::deleted));
    }
  }
  // An old segment must never come back beside the one that has its records now.
  MOLDAU_TRY(files.sync_directory(cleaned.directory()));
  for (const std::string_view suffix : suffixes) {
    const std::string path = cleaned.path(suffix);
    if (files.exists(with(path, names::swap))) MOLDAU_TRY(files.rename(with(path, names::swap), path));
  }
  MOLDAU_TRY(files.sync_directory(cleaned.directory()));
  // From now on they are found by their names. Before, a reader would have got the old segment's, or none.
  cleaned.close_files();
  return doomed;
}

result<std::vector<std::string>> replace_group(rt::file_system& files, const compaction_plan& plan,
                                               const std::shared_ptr<segment>& cleaned, segment_group& group) {
  MOLDAU_TRY_ASSIGN(std::vector<std::string> doomed, swap_in(files, *cleaned, group));
  // A file's space is free only when it is closed.
  group = {cleaned};
  const auto space = read_cleaner_space(files, plan, cleaned->directory());
  const bool is_short = space && (space->usable_bytes < space->total_bytes / 2 ||
                                  space->room_bytes() < 2 * std::uint64_t{plan.options.segment_bytes});
  // A file that can't be removed now gets its usual turn.
  if (is_short) std::erase_if(doomed, [&](const std::string& path) { return files.remove(path).has_value(); });
  return doomed;
}

}  // namespace moldau::storage
