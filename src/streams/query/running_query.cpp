#include "streams/query/running_query.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <chrono>
#include <utility>

#include "core/base/assert.hpp"
#include "streams/runtime/task/failures.hpp"

namespace moldau::streams {

running_query::running_query(std::shared_ptr<query_thread> thread, detail::raw_query query,
                             std::optional<scan_cursor> after, std::size_t partitions, detail::raw_page_handler done)
    : thread_(std::move(thread)),
      query_(std::move(query)),
      after_(std::move(after)),
      partitions_(partitions),
      done_(std::move(done)) {
  MOLDAU_ASSERT(partitions > 0);
  // The partitions share the limits of one page.
  constexpr scan_limits least{.bytes = 16 * 1024, .examined_rows = 2'000};
  limits_.bytes = std::max(limits_.bytes / partitions, least.bytes);
  limits_.examined_rows =
      std::max(std::max(limits_.examined_rows, query_.paging.limit) / partitions, least.examined_rows);
}

void running_query::start() {
  const auto timeout = moldau::detail::wait_time(std::chrono::milliseconds(query_.timeout_ms));
  timer_ = thread_->call_after(timeout, [self = shared_from_this()] {
    self->finish(fail(query_errc::try_again,
                      fmt::format("store {} didn't answer within {} ms, because its thread is busy or can't commit: "
                                  "try again",
                                  self->query_.store, self->query_.timeout_ms)));
  });
}

void running_query::deliver(result<scanned_rows> part) {
  thread_->post([self = shared_from_this(), part = std::move(part)]() mutable { self->collect(std::move(part)); });
}

void running_query::collect(result<scanned_rows> part) {
  if (is_finished()) return;
  if (!part) {
    thread_->forget(timer_);
    return finish(std::unexpected(std::move(part).error()));
  }
  parts_.push_back(*std::move(part));
  if (parts_.size() < partitions_) return;
  thread_->forget(timer_);
  finish(merge_scans(std::exchange(parts_, {}), query_));
}

void running_query::finish(result<detail::raw_page> outcome) {
  if (is_finished_.exchange(true)) return;
  parts_.clear();
  std::exchange(done_, nullptr)(std::move(outcome));
}

result<std::string> detail::write_query_key(const any_serde& with, const void* key) {
  if (key == nullptr) return fail(errc::invalid_argument, "a query's key can't be null: stores hold no such rows");
  std::vector<std::byte> out;
  try {
    MOLDAU_TRY(with.write(key, out));
  } catch (...) {
    return fail(errc::malformed, "a query's key can't be written: " + current_exception_text());
  }
  return std::string(as_text(out));
}

result<void> detail::read_stored_bytes(any_value& into, std::string_view bytes, std::string_view store) {
  result<void> read;
  try {
    read = into.read(as_bytes(bytes));
  } catch (...) {
    read = fail(errc::malformed, current_exception_text());
  }
  if (read) return {};
  return fail(read.error().code,
              fmt::format("a row of store {} can't be read with the reader's types: {}", store, read.error().message));
}

}  // namespace moldau::streams
