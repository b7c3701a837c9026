#include "server/broker/publishing/metadata_recorder.hpp"

#include <algorithm>

#include "core/base/assert.hpp"
#include "server/broker/quorum/metadata_log.hpp"
#include "server/metadata/changes.hpp"
#include "server/metadata/image.hpp"
#include "server/metadata/loader.hpp"
#include "server/storage/log_manager.hpp"

namespace moldau::broker {

metadata_recorder::metadata_recorder(rt::world& world, const std::vector<std::string>& directories,
                                     const std::vector<directory_id>& ids)
    : applied_(world, directories, ids), directories_(directories.size()) {}

rt::task<void> metadata_recorder::note(const metadata::image_update& update, metadata_log& from) {
  has_unnoted_change_ = has_unnoted_change_ || !update.changes.empty();
  if (has_unnoted_change_) co_await advance_target(*update.image, from);
  for (std::size_t i = 0; i < directories_.size(); ++i) {
    if (!directories_[i].is_saving && directories_[i].saved < target_) saving_.spawn(save_until_current(i));
  }
}

rt::task<void> metadata_recorder::advance_target(const metadata::image& image, metadata_log& from) {
  if (applied_.batch() && image.provenance.last_offset <= applied_.batch()->last) co_return;
  // Without topics and producer ids, no log can depend on the metadata.
  if (!applied_.batch() && !applied_.accepts_older() && image.topics.size() == 0 && !image.next_producer_id) co_return;
  const auto batch = co_await from.note_applied(image.provenance.last_offset);
  // The image comes from a snapshot; the next one is recorded.
  if (!batch) co_return;
  has_unnoted_change_ = false;
  applied_.advance(*batch, image.next_producer_id.value_or(producer_id(0)));
  MOLDAU_ASSERT(batch->last >= target_);
  target_ = batch->last + 1;
}

rt::task<void> metadata_recorder::save_until_current(std::size_t directory) {
  directory_record& record = directories_[directory];
  record.is_saving = true;
  for (bool is_saved = true; is_saved && record.saved < target_ && !record.recorded.failed();) {
    const offset wanted = target_;
    const auto save = [this, directory] { return save_once(directory); };
    is_saved = (co_await (logs_ == nullptr ? save() : logs_->unless_hung(directory, save))).has_value();
    if (is_saved) record.saved = wanted;
    if (record.recorded.failed()) break;
    anywhere_.advance(wanted);
    record.recorded.advance(wanted);
  }
  record.is_saving = false;
}

rt::task<result<void>> metadata_recorder::save_once(std::size_t directory) {
  auto saved = co_await applied_.save(directory);
  if (!saved && logs_ != nullptr) logs_->fail_directory(directory, saved.error());
  co_return saved;
}

rt::task<void> metadata_recorder::await_recorded(std::size_t directory, offset target) {
  MOLDAU_ASSERT(target <= target_);
  // Callers ask the log manager whether the directory has failed.
  static_cast<void>(co_await directories_.at(directory).recorded.wait(target));
}

rt::task<void> metadata_recorder::await_recorded_anywhere(offset target) {
  MOLDAU_ASSERT(target <= target_);
  static_cast<void>(co_await anywhere_.wait(target));
}

void metadata_recorder::directory_failed(std::size_t directory) {
  const error why{errc::kafka_storage_error, "the log directory has failed"};
  directories_.at(directory).recorded.fail(why);
  if (std::ranges::all_of(directories_, [](const auto& one) { return one.recorded.failed(); })) anywhere_.fail(why);
}

}  // namespace moldau::broker
