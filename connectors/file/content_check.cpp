#include "content_check.hpp"

#include <algorithm>
#include <string>

namespace moldau::connectors::file {
namespace {

constexpr std::int64_t check_step_bytes = std::int64_t{4} << 20U;
/// The average rate at which a growing file is read again.
constexpr std::int64_t check_bytes_per_ms = 100;

}  // namespace

bool content_check::is_due(const file_status& status, time_point now) const {
  return running_ || (status != checked_ && (now >= next_check_ || status.size_bytes <= checked_.size_bytes));
}

result<bool> content_check::step(log_file& file, const file_status& status, file_position& at, time_point now) {
  if (!running_) {
    checked_ = status;
    next_check_ = now + std::chrono::milliseconds(at.bytes / check_bytes_per_ms);
    // A position without a checksum gets one, if a single step can compute it.
    if (!at.checksum && at.bytes > check_step_bytes) return true;
    running_ = running_check{.expected = at};
  }
  std::string part;
  const std::int64_t size = std::min(check_step_bytes, running_->expected.bytes - running_->done_bytes);
  MOLDAU_TRY(file.read(running_->done_bytes, static_cast<std::size_t>(size), part));
  running_->checksum = extend_checksum(running_->checksum, part);
  running_->done_bytes += size;
  if (running_->done_bytes < running_->expected.bytes) return true;
  const running_check done = *running_;
  running_.reset();
  // A file that was truncated meanwhile is the line reader's case: its rest may be in a copy.
  MOLDAU_TRY_ASSIGN(const bool has_fingerprint, done.expected.is_in(file));
  if (!has_fingerprint) return true;
  if (done.expected.checksum) return done.checksum == *done.expected.checksum;
  at.checksum = done.checksum;
  return true;
}

}  // namespace moldau::connectors::file
