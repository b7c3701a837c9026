#include "server/broker/connection.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <chrono>
#include <coroutine>
#include <cstring>
#include <utility>
#include <vector>

#include "core/bytes/endian.hpp"
#include "core/wire/protocol/api_keys.hpp"
#include "server/broker/authentication/authenticator.hpp"
#include "server/broker/refusals.hpp"

namespace moldau::broker {
namespace {

constexpr std::size_t api_key_bytes = sizeof(std::int16_t);

/// The transaction requests of other brokers wait for replication, and carry the work of many producers.
bool may_overlap(const request& what) {
  using wire::protocol::api_key;
  const auto key = static_cast<api_key>(what.api_key);
  return key == api_key::produce || key == api_key::write_txn_markers || key == api_key::add_partitions_to_txn ||
         (key >= api_key::initialize_share_group_state && key <= api_key::read_share_group_state_summary);
}

/// Whether `begun`, the first bytes of a request, names one that a produce may be waiting for: a follower's, or the
/// verification of a transaction.
bool may_complete_produces(bytes_view begun) {
  using wire::protocol::api_key;
  if (begun.size() < api_key_bytes) return false;
  const auto key = static_cast<api_key>(bytes::load_be<std::int16_t>(begun.data()));
  return key == api_key::fetch || key == api_key::list_offsets || key == api_key::offset_for_leader_epoch ||
         key == api_key::api_versions || key == api_key::add_partitions_to_txn;
}

/// Memory taken for a request that begins while little is left; while there is plenty, as far as its length is
/// believed.
constexpr std::size_t first_bytes = 4 * 1024;

/// A request that comes in more slowly than this, for so long, is stalled; and so is a large one if what has come of it
/// would have taken more than `request_seconds_max` at its present pace. An answer that borrows memory has as long.
constexpr auto stalled_after = std::chrono::seconds(2);
constexpr double least_bytes_per_second = 16.0 * 1024;
constexpr double request_seconds_max = 30;
constexpr auto silence_after_memory_wait = std::chrono::milliseconds(100);

constexpr std::size_t frame_length_bytes = 4;
constexpr std::size_t kept_client_id_bytes = 256;

/// A connection keeps the list of a write for the next one, up to this length.
constexpr std::size_t kept_chunks_max = 32;

/// Resumes after the work that the core has queued.
struct queued_work {
  rt::world& world;
  bool await_ready() const noexcept { return false; }
  void await_suspend(std::coroutine_handle<> waiting) const {
    world.post([waiting] { waiting.resume(); });
  }
  void await_resume() const noexcept {}
};

}  // namespace

connection::connection(rt::world& world, std::unique_ptr<rt::connection> socket, peer_info peer,
                       request_handler& handler, memory_budget& budget, memory_budget& answers,
                       connection_limits limits, authenticator* guard)
    : world_(world),
      socket_(std::move(socket)),
      peer_(std::move(peer)),
      handler_(handler),
      budget_(budget),
      answers_(answers),
      limits_(limits),
      guard_(guard),
      last_active_(world.now()) {}

rt::task<void> connection::run() {
  running_.spawn(write_loop());
  if (guard_ != nullptr && !co_await guard_->open(*this, peer_)) reading_ = false;
  note_login();
  while (reading_) {
    auto what = std::make_unique<request>();
    auto frame = co_await next_frame(what->memory);
    if (!frame) break;
    const std::size_t frame_bytes = frame->size();
    what->peer = &peer_;
    if (guard_ != nullptr && guard_->expects_bare_message()) {
      what->api_key = static_cast<std::int16_t>(wire::protocol::api_key::sasl_authenticate);
      what->frame = *std::move(frame);
      what->body = what->frame.view();
    } else if (!parse_header(*std::move(frame), *what)) {
      handler_.refused(fmt::format("a client at {}: it sent {} bytes that don't begin with the header of a request",
                                   peer_.host, frame_bytes));
      budget_.give_back(what->memory);
      break;
    }
    what->received = last_active_;
    const bool overlaps = may_overlap(*what);
    while (!closed_ && !slots_.empty() &&
           (!overlaps || !slots_.back().overlaps || queueing_ || slots_.size() >= limits_.in_flight_max ||
            in_flight_bytes_ >= limits_.in_flight_max_bytes)) {
      co_await progressed_.wait();
    }
    if (closed_) {
      budget_.give_back(what->memory);
      break;
    }
    in_flight_bytes_ += frame_bytes;
    slot& place = slots_.emplace_back();
    place.request_bytes = frame_bytes;
    place.overlaps = overlaps;
    if (overlaps) {
      queueing_ = true;
      what->on_order_settled = [this] {
        queueing_ = false;
        progressed_.notify_all();
      };
    }
    running_.spawn(serve(std::move(what), place));
  }
  reading_ = false;
  peer_.gone = true;
  peer_.on_gone.call_all();
  answered_.notify_all();
  co_await running_.drained();
}

rt::task<void> connection::serve(std::unique_ptr<request> what, slot& place) {
  using wire::protocol::api_key;
  const auto key = static_cast<api_key>(what->api_key);
  has_sent_request_ = true;
  if (const auto id = what->client_id.substr(0, kept_client_id_bytes); id != client_id_) client_id_ = id;
  if (key == api_key::produce) produced_.add(place.request_bytes, last_active_);
  answer done = co_await (guard_ != nullptr ? guard_->handle(*what) : handler_.handle(*what));
  if (what->is_abandoned) done = answer::close_connection();
  if (key == api_key::fetch || key == api_key::share_fetch) fetched_.add(done.frame.size_bytes, last_active_);
  note_login();
  what->settle_order();
  const memory_budget::share held = what->memory;
  memory_budget::share made_in = what->answer_memory;
  what.reset();
  if (done.frame.message_bytes >= large_response_bytes) {
    answers_.charge(done.frame.message_bytes, place.memory);
    // It borrows until it is written. Else one after the other would be made, and all held for those who take none.
    place.memory.borrows = std::exchange(made_in.borrows, false);
  }
  if (made_in.bytes > 0) answers_.give_back(made_in);
  budget_.give_back(held);
  place.done = std::move(done);
  answered_.notify_all();
}

void connection::note_login() {
  if (peer_.login_ticket != 0 && (guard_ == nullptr || !guard_->is_anonymous())) handler_.end_login(peer_);
}

rt::task<void> connection::write_loop() {
  std::vector<rt::chunk> out;
  for (;;) {
    // One commit often completes several produces. Their responses then leave in one send.
    if (!slots_.empty() && slots_.front().done && !slots_.back().done) co_await queued_work{world_};
    out.clear();
    std::size_t written = 0;
    bool cut = false;
    bool large = false;
    while (written < slots_.size() && slots_[written].done) {
      answer& done = *slots_[written].done;
      if (done.what == answer::kind::close) {
        cut = true;
        break;
      }
      std::move(done.frame.chunks.begin(), done.frame.chunks.end(), std::back_inserter(out));
      done.frame.chunks.clear();
      large |= slots_[written].memory.bytes > 0;
      ++written;
    }
    if (!out.empty() && !closed_) {
      last_active_ = world_.now();
      if (large) {
        sending_.done_bytes = socket_->arrived_bytes();
        sending_.begin(last_active_);
      }
      writing_ = true;
      auto sent = co_await socket_->write_from(out);
      writing_ = false;
      sending_.under_way = false;
      out.clear();
      if (out.capacity() > kept_chunks_max) out.shrink_to_fit();
      if (!sent) close();
    }
    if (written > 0) {
      for (std::size_t i = 0; i < written; ++i) pop_answered();
      last_active_ = world_.now();
      progressed_.notify_all();
    }
    if (cut) {
      close();
      for (;;) {
        while (!slots_.empty() && slots_.front().done) pop_answered();
        if (slots_.empty()) co_return;
        co_await answered_.wait();
      }
    }
    if (written > 0) continue;
    if (slots_.empty() && !reading_) {
      close();
      co_return;
    }
    co_await answered_.wait();
  }
}

void connection::pop_answered() {
  in_flight_bytes_ -= slots_.front().request_bytes;
  const memory_budget::share held = slots_.front().memory;
  slots_.pop_front();
  if (held.bytes > 0) answers_.give_back(held);
}

rt::task<bool> connection::read_ahead(std::size_t bytes) {
  while (ahead_to_ - ahead_from_ < bytes) {
    if (ahead_from_ > 0) {
      std::memmove(ahead_, ahead_ + ahead_from_, ahead_to_ - ahead_from_);
      ahead_to_ -= ahead_from_;
      ahead_from_ = 0;
    }
    auto got = co_await socket_->read_some(mutable_bytes(ahead_ + ahead_to_, sizeof ahead_ - ahead_to_));
    if (!got || *got == 0) co_return false;
    ahead_to_ += *got;
    last_active_ = world_.now();
  }
  co_return true;
}

rt::task<std::optional<shared_bytes>> connection::next_frame(memory_budget::share& held) {
  if (ahead_to_ - ahead_from_ < frame_length_bytes && !co_await read_ahead(frame_length_bytes)) co_return std::nullopt;
  const auto claimed = bytes::load_be<std::int32_t>(ahead_ + ahead_from_);
  if (claimed < 0 || static_cast<std::size_t>(claimed) > limits_.request_max_bytes) {
    handler_.refused(explain_frame_length(peer_, claimed, limits_.request_max_bytes));
    co_return std::nullopt;
  }
  ahead_from_ += 4;
  const auto size = static_cast<std::size_t>(claimed);
  // Only produces overlap. Anything else may wait for minutes, and what comes behind it would hold memory for so long.
  while (!closed_ && !slots_.empty() && !slots_.back().overlaps) co_await progressed_.wait();
  while (!closed_ && world_.now() < peer_.muted_until) {
    if (!reading_) co_return std::nullopt;
    const auto unmute = world_.post_at(peer_.muted_until, [this] { progressed_.notify_all(); });
    co_await progressed_.wait();
  }
  if (closed_) co_return std::nullopt;
  if (guard_ != nullptr && guard_->is_anonymous()) co_return co_await read_anonymous_frame(size);
  const std::size_t believed = std::min(size, memory_budget::trusted_length_bytes);
  // The API decides where the memory comes from.
  const std::size_t key_bytes = std::min(size, api_key_bytes);
  if (ahead_to_ - ahead_from_ < key_bytes && !co_await read_ahead(key_bytes)) co_return std::nullopt;
  // Produces hold their memory until they are replicated, so these requests would deadlock if they waited for it.
  const bool is_urgent = peer_.controller || may_complete_produces({ahead_ + ahead_from_, key_bytes});
  const bool is_small = size <= memory_budget::small_request_bytes;
  memory_budget& budget = is_urgent && !is_small ? budget_.reserve() : budget_;
  const rt::time_point asked_at = world_.now();
  if (is_urgent && is_small) {
    budget.charge(size, held);
  } else {
    co_await budget.take(size, budget.is_ample() ? believed : std::min(size, first_bytes), held);
  }

  std::size_t have = std::min(ahead_to_ - ahead_from_, size);
  // The last read also asks for the next request's length and API. If they don't come, the socket is empty.
  const std::size_t spare = have < size && believed == size ? frame_length_bytes + api_key_bytes : 0;
  shared_bytes frame = shared_bytes::allocate(believed + spare);
  std::memcpy(frame.writable().data(), ahead_ + ahead_from_, have);
  ahead_from_ += have;
  receiving_.done_bytes = have;
  receiving_.begin(world_.now());
  memory_wait_ = receiving_.looked_at - asked_at;
  while (have < size) {
    if (have == frame.size()) {
      shared_bytes larger = shared_bytes::allocate(std::min(size, frame.size() * 2));
      std::memcpy(larger.writable().data(), frame.data(), have);
      frame = std::move(larger);
    }
    if (have >= held.bytes) {
      const std::size_t more = std::min(size, have * 2) - held.bytes;
      if (!budget.try_grow(more, held)) {
        receiving_.under_way = false;
        const rt::time_point waiting_since = world_.now();
        co_await budget.grow(more, held);
        memory_wait_ += world_.now() - waiting_since;
        receiving_.begin(world_.now());
      }
    }
    const std::size_t room = std::min(frame.size(), held.bytes < size ? held.bytes : size + spare) - have;
    auto got = co_await socket_->read_some(frame.writable().subspan(have, room));
    if (!got || *got == 0) {
      receiving_.under_way = false;
      budget_.give_back(std::exchange(held, {}));
      co_return std::nullopt;
    }
    have += *got;
    receiving_.done_bytes = have;
    last_active_ = world_.now();
  }
  receiving_.under_way = false;
  if (have > size) {
    std::memcpy(ahead_, frame.data() + size, have - size);
    ahead_from_ = 0;
    ahead_to_ = have - size;
  }
  if (spare > 0) frame = frame.slice(0, size);
  co_return frame;
}

/// Takes nothing from the budget, so that strangers can't keep authenticated clients waiting. The frame is small, and
/// grows only as its bytes arrive.
rt::task<std::optional<shared_bytes>> connection::read_anonymous_frame(std::size_t size) {
  if (!guard_->admits_frame(size)) co_return std::nullopt;
  std::size_t have = std::min(ahead_to_ - ahead_from_, size);
  std::vector<std::byte> frame(ahead_ + ahead_from_, ahead_ + ahead_from_ + have);
  ahead_from_ += have;
  while (have < size) {
    frame.resize(std::min(size, have + first_bytes));
    const auto got = co_await socket_->read_some(mutable_bytes(frame).subspan(have));
    if (!got || *got == 0) co_return std::nullopt;
    have += *got;
    last_active_ = world_.now();
  }
  co_return shared_bytes::copy_of(frame);
}

void connection::progress::begin(rt::time_point now) {
  under_way = true;
  looked_at_bytes = done_bytes;
  looked_at = now;
}

bool connection::progress::is_stalled(rt::time_point now, double least) {
  const rt::duration since = now - looked_at;
  if (!under_way || since < stalled_after) return false;
  const auto went = static_cast<double>(done_bytes - looked_at_bytes);
  begin(now);
  return went < std::chrono::duration<double>(since).count() * least;
}

connection::stall connection::look_for_stall() {
  const rt::time_point now = world_.now();
  if (writing_) {
    const std::uint64_t arrived = socket_->arrived_bytes();
    if (std::exchange(arrived_bytes_, arrived) != arrived) last_active_ = now;
    sending_.done_bytes = arrived;
  }
  const double so_much = static_cast<double>(receiving_.done_bytes) / request_seconds_max;
  double least_out = least_bytes_per_second;
  for (const slot& one : slots_) {
    // All other large answers wait for who borrows.
    if (one.memory.borrows) {
      least_out = std::max(least_out, static_cast<double>(one.memory.bytes) / request_seconds_max);
    }
  }
  // The rate since the last look would hide a silence that began after a burst.
  const bool is_silent = is_silent_for(stalled_after);
  return {.in = receiving_.is_stalled(now, std::max(least_bytes_per_second, so_much)) || is_silent,
          .out = sending_.is_stalled(now, least_out)};
}

bool connection::is_silent_for(rt::duration time) const {
  return receiving_.under_way && world_.now() - std::max(last_active_, receiving_.looked_at) >= time;
}

bool connection::is_silent_after_memory_wait() const {
  return memory_wait_ >= stalled_after && is_silent_for(silence_after_memory_wait);
}

void connection::stop_reading() {
  reading_ = false;
  if (slots_.empty()) close();
}

void connection::close() {
  if (closed_) return;
  closed_ = true;
  reading_ = false;
  socket_->close();
  progressed_.notify_all();
}

}  // namespace moldau::broker
