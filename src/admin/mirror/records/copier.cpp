// The copier's topics and appends. copier_history.cpp decides whether the source continues a copy.
#include "admin/mirror/records/copier.hpp"

#include <fmt/format.h>

#include <cstdlib>
#include <utility>

#include "admin/copy/messages.hpp"
#include "core/wire/restored_batches.hpp"

namespace moldau::mirror {
namespace {

constexpr std::int64_t tail_poll_ms = 100;

/// The last of the whole batches, whose framing has been checked.
std::optional<wire::batch_view> find_last_batch(bytes_view batches) {
  std::optional<wire::batch_view> last;
  wire::batch_iterator walk(batches);
  for (auto batch = walk.next(); batch && *batch; batch = walk.next()) last = **batch;
  return last;
}

}  // namespace

void copier::set_topic(const std::string& name, const topic_facts& source, topic_id id, const topic_progress* stored) {
  const auto first = partitions_.find({name, partition_id(0)});
  if (first != partitions_.end() && first->second->id != id) drop_topic(name);
  // A leader that is cut off from its cluster still responds, without new records.
  source_.cluster()->view().forget(name);
  for (const topic_partition& one : partitions_of(name, source.partitions)) {
    partition_ptr& copy = partitions_[one];
    if (copy == nullptr) {
      copy = std::make_shared<partition_copy>();
      copy->name = one;
      copy->id = id;
      const auto index = static_cast<std::size_t>(one.partition.value());
      if (stored != nullptr && index < stored->partitions.size()) copy->progress = stored->partitions[index];
      if (copy->progress.is_unconfirmed && !has_strict_history_)
        copy->progress.is_unconfirmed = copy->progress.is_stopped = false;
      if (copy->progress.is_stopped) {
        note_(fmt::format("{} is stopped: {}", copy::name_of(one), copy->progress.problem));
      } else {
        copy->progress.problem.clear();
      }
    }
    copy->source_id = source.id;
    copy->tombstone_retention_ms.reset();
    if (source.is_compacted())
      copy->tombstone_retention_ms = std::strtoll(source.setting("delete.retention.ms").c_str(), nullptr, 10);
  }
}

void copier::stop_partition(partition_copy& copy, const std::string& reason) {
  copy.progress.is_stopped = true;
  copy.progress.problem = reason + ". Promote the topic with --force, or delete the copy to have it copied again";
  note_(fmt::format("{} is stopped: {}", copy::name_of(copy.name), copy.progress.problem));
}

rt::task<void> copier::run() {
  rt::gate running;
  running.spawn(read_missing_tails());
  running.spawn(run_history_checks());
  co_await run_lanes();
  co_await running.drained();
}

rt::task<void> copier::read_missing_tails() {
  for (bool is_running = true; is_running; is_running = co_await source_.sleep_ms(tail_poll_ms)) {
    std::vector<partition_ptr> chosen = active_partitions();
    std::erase_if(chosen, [&](const partition_ptr& copy) {
      return !copy->is_in(partition_copy::phase::unread) || copy->retry_at > source_.world().now();
    });
    if (chosen.empty()) continue;
    const auto tails = co_await read_tails(destination_, names_of(chosen), persistence::once);
    // After a promotion a log may end with the destination's own records, which would look like another history.
    std::map<topic_partition, offset> ends;
    for (const auto& [name, found] : tails) {
      if (found) ends[name] = found->end;
    }
    const auto owned = co_await probe_leaders(destination_, std::move(ends));
    for (const partition_ptr& copy : chosen) {
      const result<log_tail>& found = tails.at(copy->name);
      if (found && owned.at(copy->name)) {
        copy->set_tail(*found, source_.world().wall_ms());
      } else {
        if (found && owned.at(copy->name).error().code == errc::kafka_storage_error) copy->lacks_space = true;
        note_failure(*copy, found ? owned.at(copy->name).error() : found.error(), true);
      }
    }
  }
}

result<void> copier::collect(fetch_slot& slot, const copy::fetched_batches& fetched, copy::read_position& position) {
  const partition_copy& copy = *slot.copy;
  std::vector<std::byte>& field = slot.field = begin_append(copy.tail()->end);
  field.reserve(field.size() + fetched.bytes.size() + wire::batch_layout::header_size);
  MOLDAU_TRY(copy::take_committed(fetched, position, copy::open_end, field, copy::source_epochs::kept));
  if (position.next == copy.tail()->end) return {};
  if (copy.tombstone_retention_ms) copy::clear_delete_horizons(mutable_bytes(field).subspan(wire::restored_batches_at));
  const auto find_last_taken = [&] { return find_last_batch(bytes_view(field).subspan(wire::restored_batches_at)); };
  if (const auto taken = find_last_taken(); !taken || taken->next_offset() < position.next) {
    const shared_bytes filler = position.next > copy.next() ? copy::make_placeholder(*find_last_batch(fetched.bytes))
                                                            : copy::empty_batch_at(position.next - 1);
    field.insert(field.end(), filler.view().begin(), filler.view().end());
  }
  slot.last = fingerprint::of_copy(*find_last_taken());
  return {};
}

rt::task<std::size_t> copier::append(fetch_round& round) {
  std::map<topic_partition, bytes_view> appends;
  for (const fetch_slot& slot : round.slots) {
    if (slot.has_write && slot.copy->is_active()) appends[slot.copy->name] = slot.field;
  }
  if (appends.empty()) co_return 0;
  const auto outcomes = co_await append_batches(destination_, std::move(appends), persistence::once);
  std::size_t appended_bytes = 0;
  for (const fetch_slot& slot : round.slots) {
    partition_copy& copy = *slot.copy;
    const auto done = outcomes.find(copy.name);
    if (done == outcomes.end()) continue;
    appended_bytes += slot.field.size() - wire::restored_batches_at;
    if (!done->second) {
      copy.lose_tail();
      copy.progress.source_end = slot.data->high_watermark;
      copy.lacks_space = done->second.error().code == errc::kafka_storage_error;
      note_failure(copy, done->second.error(), true);
      continue;
    }
    copied_bytes_ += slot.field.size() - wire::restored_batches_at;
    copy.note_appended(slot.last);
    copy.note_success(slot.data->high_watermark, round.sent_ms);
  }
  co_return appended_bytes;
}

}  // namespace moldau::mirror
