#include "core/http/stream.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <chrono>
#include <utility>
#include <vector>

namespace moldau::http {
namespace {

constexpr std::size_t stream_read_bytes_min = std::size_t{2} << 10U;
constexpr std::size_t stream_read_bytes_max = std::size_t{256} << 10U;

bool is_white_space(std::string_view text) {
  return text.find_first_not_of(" \t\r\n") == std::string_view::npos;
}

}  // namespace

server::stream::stream(server& owner, session& of, const target& where, const body_rules& rules)
    : owner_(owner),
      session_(of),
      where_(where),
      rules_(rules),
      head_(of.parser->head()),
      last_part_at_(owner.home_.now()),
      last_input_at_(last_part_at_),
      read_bytes_(stream_read_bytes_min) {}

rt::task<bool> server::stream::serve() {
  bool is_open = true;
  if (session_.parser->take_continue()) is_open = co_await send_text("HTTP/1.1 100 Continue\r\n\r\n");
  std::optional<response> last;
  if (is_open) last = co_await serve_parts();
  const bool is_whole = session_.parser->is_done();
  const bool keep = is_whole && session_.parser->keep_alive() && !owner_.stopping_;
  body_ = std::string();
  session_.request_memory.resize(0);
  is_open = last.has_value();
  if (is_open && has_responded_) {
    is_open = co_await send_part(*std::move(last), true);
  } else if (is_open) {
    is_open = co_await owner_.send(session_, *std::move(last), keep);
  }
  if (is_open && !is_whole) co_await linger();
  if (!is_open || !keep) session_.peer->close();
  co_await reading_.drained();
  session_.release_request();
  co_return is_open&& keep;
}

rt::task<std::optional<response>> server::stream::serve_parts() {
  rt::world& home = owner_.home_;
  const options& limits = owner_.options_;
  for (;;) {
    if (auto refused = take_received()) co_return refused;
    const bool is_done = session_.parser->is_done();
    if (is_done && has_responded_ && is_white_space(body_)) co_return response();
    if (is_done && body_.size() <= limits.max_body_bytes) co_return co_await answer_part(body_.size());
    if (whole_bytes_ > 0 && whole_bytes_ <= limits.max_body_bytes + stream_read_bytes_max && home.now() >= due_time()) {
      response part = co_await answer_part(whole_bytes_);
      if (!rules_.may_continue(part)) co_return part;
      if (!co_await send_part(std::move(part), false)) co_return std::nullopt;
      last_part_at_ = home.now();
      continue;
    }
    if (body_.size() > limits.max_body_bytes) {
      co_return owner_.error_response(413, fmt::format("a document has more than {} bytes", limits.max_body_bytes));
    }
    if (is_input_closed_) co_return std::nullopt;
    if (owner_.stopping_) co_return owner_.error_response(503, "the server is stopping");
    const rt::time_point idle_end = last_part_at_ + std::chrono::milliseconds(limits.idle_timeout_ms);
    if (home.now() >= idle_end && whole_bytes_ == 0) {
      co_return owner_.error_response(408, fmt::format("no document has arrived for {} ms", limits.idle_timeout_ms));
    }
    co_await wait_for_input(whole_bytes_ > 0 ? due_time() : idle_end);
  }
}

std::optional<response> server::stream::take_received() {
  request_parser& parser = *session_.parser;
  // Called first, because it also lifts the parser's limit on the whole body.
  std::string piece = parser.take_body_so_far();
  MOLDAU_ASSERT(piece.empty());
  if (!session_.received.empty() && !parser.is_done()) {
    std::size_t consumed = 0;
    const auto state = parser.feed(as_bytes(session_.received), consumed);
    session_.received.erase(0, consumed);
    if (state == request_parser::state::failed) {
      return owner_.error_response(parser.error_status(), parser.error_sentence());
    }
    piece = parser.take_body_so_far();
  }
  if (const std::size_t end = rules_.find_boundary(piece); end > 0) whole_bytes_ = body_.size() + end;
  body_ += piece;
  if (session_.request_memory.try_resize(parser.memory_bytes() + body_.capacity() + read_bytes_)) return std::nullopt;
  return owner_.busy_response();
}

rt::time_point server::stream::due_time() const {
  if (has_responded_ || body_.size() > owner_.options_.max_body_bytes) return last_part_at_;
  const std::chrono::milliseconds pause(owner_.options_.stream_pause_ms);
  return std::min<rt::time_point>(last_input_at_ + pause, last_part_at_ + (10 * pause));
}

rt::task<response> server::stream::answer_part(std::size_t size_bytes) {
  request asked = head_;
  asked.body = std::exchange(body_, body_.substr(size_bytes));
  asked.body.resize(size_bytes);
  whole_bytes_ = 0;
  if (auto refused = co_await owner_.check_header(session_, where_)) co_return *std::move(refused);
  co_return co_await owner_.answer(session_, asked, where_);
}

rt::task<bool> server::stream::send_part(response part, bool is_last) {
  std::string text;
  if (!std::exchange(has_responded_, true)) {
    text = format_chunked_head(part, session_.parser->keep_alive());
    const rt::duration took = owner_.home_.now() - *session_.header_read_at;
    if (owner_.options_.on_response) owner_.options_.on_response(part.status, took);
  }
  if (!part.body.empty()) text += fmt::format("{:x}\r\n{}\r\n", part.body.size(), part.body);
  if (is_last) text += "0\r\n\r\n";
  part = {};
  co_return co_await send_text(text);
}

rt::task<bool> server::stream::send_text(std::string_view text) {
  const auto limit = session_.close_after(owner_.home_, owner_.options_.transfer_timeout_ms);
  std::vector<rt::chunk> chunks;
  chunks.emplace_back(shared_bytes::copy_of(as_bytes(text)));
  session_.response_memory.resize(text.size());
  const auto sent = co_await session_.peer->write(std::move(chunks));
  session_.response_memory.resize(0);
  co_return sent.has_value();
}

rt::task<void> server::stream::wait_for_input(rt::time_point deadline) {
  rt::world& home = owner_.home_;
  if (!std::exchange(is_reading_, true)) reading_.spawn(read_once());
  if (!is_reading_) co_return;
  // Posted, because waking this task destroys the timer.
  const auto timer = home.post_at(deadline, [&home, woken = woken_] { home.post([woken] { woken->notify_all(); }); });
  // A stop needn't wait for a stream whose documents all have their responses.
  session_.idle = has_responded_ && whole_bytes_ == 0;
  co_await woken_->wait();
  session_.idle = false;
}

rt::task<void> server::stream::read_once() {
  shared_bytes buffer = shared_bytes::allocate(read_bytes_);
  const auto got = co_await session_.peer->read_some(buffer.writable().first(read_bytes_));
  const std::size_t size = got.value_or(0);
  session_.received += as_text(buffer.view().first(size));
  // A busy stream gets large parts, and an idle one holds little memory.
  read_bytes_ = std::clamp(4 * size, stream_read_bytes_min, stream_read_bytes_max);
  is_input_closed_ = size == 0;
  last_input_at_ = owner_.home_.now();
  is_reading_ = false;
  owner_.home_.post([woken = woken_] { woken->notify_all(); });
}

rt::task<void> server::stream::linger() {
  const rt::time_point end = owner_.home_.now() + std::chrono::milliseconds(owner_.options_.linger_timeout_ms);
  for (std::uint64_t discarded = 0;
       !is_input_closed_ && owner_.home_.now() < end && discarded < owner_.options_.max_body_bytes;) {
    discarded += std::exchange(session_.received, {}).size();
    co_await wait_for_input(end);
  }
}

}  // namespace moldau::http
