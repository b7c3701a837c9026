#include "transaction_reader.hpp"

#include <algorithm>

#include "cdc/core/capture_task.hpp"

namespace moldau::connectors::cdc::mysql {

namespace {

/// Larger XA transactions aren't kept in memory while they await their outcome.
constexpr std::uint64_t prepared_size_max = std::uint64_t{64} << 10U;

}  // namespace

result<transaction_reader::step> transaction_reader::next() {
  return is_replaying_ ? replay() : scan();
}

void transaction_reader::advance() {
  position_.file = group_.file;
  position_.position = group_.end_position;
  position_.file_created_s = file_created_s_;
  if (position_.gtids && group_.header.id) position_.gtids->add(*group_.header.id);
}

result<transaction_reader::step> transaction_reader::scan() {
  using enum event_group::outcome;
  if (group_.state != open) group_.clear();
  if (!stream_) {
    MOLDAU_TRY_ASSIGN(stream_, source_.open(position_));
  }
  MOLDAU_TRY_ASSIGN(const std::optional<event> one, stream_->next());
  if (!one) return step::idle;
  MOLDAU_TRY(group_.add(*one, *stream_));
  // Leave a finished file, so that it can be purged. With GTIDs, the first rotate event names an earlier position.
  if (one->type == event_type::rotate && (!position_.gtids || position_.gtids->empty())) {
    if (position_.file != stream_->file()) position_.file_created_s = 0;
    position_.file = stream_->file();
    position_.position = stream_->position();
  }
  if (one->type == event_type::format_description) {
    file_created_s_ = one->time_s;
    // After a failover, the position names a file of the former server until the first transaction.
    const bool is_own_file = position_.file == stream_->file() && (!position_.gtids || position_.gtids->empty());
    if (is_own_file) position_.file_created_s = file_created_s_;
  }
  if (group_.state == open) return step::busy;
  if (group_.state == committed || group_.state == xa_committed) return begin_replay();
  if (group_.state == xa_rolled_back) prepared_.erase(group_.xa_name);
  if (group_.state == xa_prepared) {
    event_group& kept = prepared_.insert_or_assign(group_.xa_name, group_).first->second;
    if (kept.end_position - kept.begin_position > prepared_size_max) kept.drop_events();
  }
  advance();
  return step::busy;
}

result<transaction_reader::step> transaction_reader::begin_replay() {
  if (group_.state == event_group::outcome::xa_committed) {
    if (auto known = prepared_.extract(group_.xa_name)) {
      prepared_changes_ = std::move(known.mapped());
    } else {
      MOLDAU_TRY_ASSIGN(prepared_changes_, find_prepared());
    }
    group_.is_transaction = true;
  }
  if (!changes().has_events()) {
    stream_.reset();
    MOLDAU_TRY_ASSIGN(stream_, source_.open({.file = changes().file, .position = changes().begin_position}));
  }
  is_replaying_ = true;
  next_index_ = 0;
  return step::begin;
}

result<transaction_reader::step> transaction_reader::replay() {
  const event_group& source = changes();
  if (next_index_ == source.event_count) {
    // The stream that has read a prepared transaction again is far behind its commit.
    if (prepared_changes_ && !source.has_events()) stream_.reset();
    prepared_changes_.reset();
    is_replaying_ = false;
    advance();
    return step::commit;
  }
  if (source.has_events()) {
    current_ = source.event_at(next_index_);
  } else {
    MOLDAU_TRY_ASSIGN(const std::optional<event> one, stream_->next());
    if (!one || !belongs_to_group(*one)) return step::busy;
    const bool is_first = next_index_ == 0;
    const bool is_last = next_index_ + 1 == source.event_count;
    if ((is_first && (one->position != source.begin_position || one->time_s != source.time_s)) ||
        (is_last && stream_->position() != source.end_position) || stream_->file() != source.file) {
      return fatal("The transaction at " + source.file + ':' + std::to_string(source.begin_position) +
                   " of the binary log was different when it was read again");
    }
    current_ = *one;
  }
  return source.is_undone(next_index_++) ? step::busy : step::event;
}

result<std::optional<event_group>> transaction_reader::find_prepared_in(const std::string& file) {
  MOLDAU_TRY_ASSIGN(const auto stream, source_.open({.file = file}));
  std::optional<event_group> found;
  event_group candidate(buffer_size_);
  while (!source_.is_stopping()) {
    MOLDAU_TRY_ASSIGN(const std::optional<event> one, stream->next());
    if (!one) continue;
    if (stream->file() != file || (file == group_.file && stream->position() > group_.begin_position)) return found;
    MOLDAU_TRY(candidate.add(*one, *stream));
    if (candidate.state == event_group::outcome::open) continue;
    if (candidate.state == event_group::outcome::xa_prepared && candidate.xa_name == group_.xa_name) found = candidate;
    candidate.clear();
  }
  return connect::retriable("The task is stopping");
}

result<event_group> transaction_reader::find_prepared() {
  stream_.reset();
  MOLDAU_TRY_ASSIGN(const std::vector<std::string> files, source_.list_files());
  for (auto file = std::find(files.rbegin(), files.rend(), group_.file); file != files.rend(); ++file) {
    MOLDAU_TRY_ASSIGN(std::optional<event_group> found, find_prepared_in(*file));
    if (found) return *std::move(found);
  }
  return fail(position_lost, "the XA transaction " + group_.xa_name + " was prepared in a file that is purged");
}

}  // namespace moldau::connectors::cdc::mysql
