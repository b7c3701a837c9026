#include "sql/serve/channel.hpp"

#include <algorithm>

#include "core/rt/spawn.hpp"

namespace moldau::serve {
namespace {

constexpr std::size_t small_buffer_bytes = 4096;
constexpr std::size_t write_piece_bytes = std::size_t{256} << 10U;

}  // namespace

rt::task<bool> channel::read() {
  if (begin_ > 0) std::copy(buffer_.data() + begin_, buffer_.data() + end_, buffer_.data());
  end_ -= std::exchange(begin_, 0);
  if (end_ == 0 && buffer_.size() > 16 * small_buffer_bytes) std::vector<char>().swap(buffer_);
  if (end_ == buffer_.size()) buffer_.resize(std::max(small_buffer_bytes, 2 * end_));
  is_reading_ = true;
  if (is_reading_ahead_) co_await has_read_ahead_.wait();
  result<std::size_t> got = 0;
  if (next_byte_) {
    buffer_[end_] = *std::exchange(next_byte_, std::nullopt);
    got = 1;
  } else if (!ended_.stop_requested()) {
    got = co_await stream->read_some(std::as_writable_bytes(std::span(buffer_)).subspan(end_));
  }
  is_reading_ = false;
  busy_seconds_ = 0;
  end_ += got.value_or(0);
  co_return got.value_or(0) > 0;
}

rt::task<void> channel::read_ahead() {
  is_reading_ahead_ = true;
  char byte = 0;
  const auto got = co_await stream->read_some(std::as_writable_bytes(std::span(&byte, 1)));
  is_reading_ahead_ = false;
  if (got.value_or(0) > 0) {
    next_byte_ = byte;
  } else {
    ended_.request_stop();
  }
  // This may destroy the channel.
  has_read_ahead_.notify_all();
}

rt::task<void> channel::finish() {
  if (is_reading_ahead_) stream->close();
  if (is_reading_ahead_) co_await has_read_ahead_.wait();
}

void channel::tick() {
  if (ended_.stop_possible() && !is_reading_ && ++busy_seconds_ == 2) rt::spawn(read_ahead());
  if ((seconds_left > 0 && --seconds_left == 0) || (write_seconds_left_ > 0 && --write_seconds_left_ == 0)) {
    has_timed_out = true;
    stream->close();
  }
}

rt::task<bool> channel::flush() {
  if (output.empty()) co_return true;
  if (output.size() > small_buffer_bytes) {
    shared_bytes bytes = shared_bytes::copy_of(as_bytes(output));
    if (output.capacity() > write_piece_bytes) std::string().swap(output);
    output.clear();
    co_return co_await send(std::move(bytes));
  }
  if (sent_.use_count() != 1) sent_ = shared_bytes::allocate(small_buffer_bytes);
  chunks_.emplace_back(sent_.slice(0, output.copy(reinterpret_cast<char*>(sent_.writable().data()), output.size())));
  output.clear();
  write_seconds_left_ = transfer_seconds;
  const result<void> done = co_await stream->write_from(chunks_);
  chunks_.clear();
  write_seconds_left_ = 0;
  co_return done.has_value();
}

rt::task<bool> channel::send(shared_bytes bytes) {
  for (std::size_t at = 0; at < bytes.size(); at += write_piece_bytes) {
    chunks_.emplace_back(bytes.slice(at, std::min(write_piece_bytes, bytes.size() - at)));
    write_seconds_left_ = transfer_seconds;
    const result<void> done = co_await stream->write_from(chunks_);
    chunks_.clear();
    write_seconds_left_ = 0;
    if (!done) co_return false;
  }
  co_return true;
}

}  // namespace moldau::serve
