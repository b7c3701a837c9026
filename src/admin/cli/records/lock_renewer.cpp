#include "admin/cli/records/lock_renewer.hpp"

#include "client/share/acquired_records.hpp"

namespace moldau::cli {

lock_renewer::~lock_renewer() {
  const std::scoped_lock locked(guard_);
  is_stopped_ = true;
  ++version_;
  changed_.notify_one();
}

result<void> lock_renewer::hold_during(std::span<const client::share_record> records,
                                       const std::function<result<void>()>& work) {
  set_records(records);
  auto done = work();
  set_records({});
  return done;
}

void lock_renewer::set_records(std::span<const client::share_record> records) {
  const std::scoped_lock locked(guard_);
  records_ = records;
  ++version_;
  changed_.notify_one();
}

void lock_renewer::renew_until_stopped() {
  std::unique_lock locked(guard_);
  while (!is_stopped_) {
    const auto has_changed = [this, seen = version_] { return version_ != seen; };
    if (records_.empty()) {
      changed_.wait(locked, has_changed);
    } else if (!changed_.wait_for(locked, records_.front().acquisition->lock_duration / 3, has_changed)) {
      for (const client::share_record& record : records_) consumer_.renew(record);
    }
  }
}

}  // namespace moldau::cli
