#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <memory>
#include <optional>
#include <string>

#include "core/rt/event.hpp"
#include "core/rt/spawn.hpp"
#include "core/rt/world.hpp"
#include "server/broker/memory_budget.hpp"
#include "server/broker/pool_allocator.hpp"
#include "server/broker/reports/byte_rate.hpp"
#include "server/broker/request.hpp"
#include "server/broker/request_handler.hpp"

namespace moldau::broker {

class authenticator;

/// One client's connection: frames in, responses out in the order of their requests.
///
/// Produce requests overlap: the next is appended, in order, while the former wait for their sync. So do other brokers'
/// markers and verifications. Every other request starts when all before it are answered, as Kafka's muting of the
/// channel has it. Lives on one core.
class connection : public std::enable_shared_from_this<connection> {
 public:
  /// With a `guard`, requests go to it instead of `handler`, and a `shared_ptr` must own the connection.
  connection(rt::world& world, std::unique_ptr<rt::connection> socket, peer_info peer, request_handler& handler,
             memory_budget& budget, memory_budget& answers, connection_limits limits, authenticator* guard = nullptr);

  /// Serves until the peer leaves, sends something that can't be answered, or `close` is called; returns when nothing
  /// of this connection runs any more.
  rt::task<void> run();

  /// Stops reading at once and lets what is in flight be answered; `close` cuts.
  void stop_reading();
  void close();

  [[nodiscard]] rt::time_point last_active() const { return last_active_; }
  /// Whether a request comes in, or a large answer goes out, so slowly since this was last asked that it holds memory
  /// for nothing. That is nobody's harm until others wait for memory of that kind.
  struct stall {
    bool in = false;
    bool out = false;
  };
  [[nodiscard]] stall look_for_stall();
  /// A quicker sign of a stall, for when many clients stall: the request has waited seconds for memory, so its bytes
  /// should be ready, and yet none have come for a moment.
  [[nodiscard]] bool is_silent_after_memory_wait() const;
  [[nodiscard]] const peer_info& peer() const { return peer_; }
  /// False before the first request and during a login. A controller's watch, or a port probe, never gets further.
  [[nodiscard]] bool is_identified() const { return has_sent_request_ && peer_.login_ticket == 0; }
  /// Of the latest request; a long one is cut.
  [[nodiscard]] const std::string& client_id() const { return client_id_; }
  /// The sizes of produce requests, and of fetch responses.
  [[nodiscard]] const byte_rate& produced() const { return produced_; }
  [[nodiscard]] const byte_rate& fetched() const { return fetched_; }

 private:
  struct slot {
    std::optional<answer> done;
    std::size_t request_bytes = 0;
    /// What a large answer holds until it is written.
    memory_budget::share memory;
    bool overlaps = false;
  };

  rt::task<std::optional<shared_bytes>> next_frame(memory_budget::share& held);
  /// Reads until `ahead_` has that many bytes. False if the connection has ended.
  rt::task<bool> read_ahead(std::size_t bytes);
  rt::task<std::optional<shared_bytes>> read_anonymous_frame(std::size_t size);
  /// Whether no byte of the present request has come for that long, while this broker was ready to read.
  [[nodiscard]] bool is_silent_for(rt::duration time) const;
  void pop_answered();
  void note_login();
  rt::task<void> serve(std::unique_ptr<request> what, slot& place);
  rt::task<void> write_loop();

  rt::world& world_;
  std::unique_ptr<rt::connection> socket_;
  peer_info peer_;
  request_handler& handler_;
  memory_budget& budget_;
  memory_budget& answers_;
  connection_limits limits_;
  authenticator* guard_;

  // What was read past the frame before: most requests are small, so one system call brings several.
  std::byte ahead_[512];
  std::size_t ahead_from_ = 0;
  std::size_t ahead_to_ = 0;

  /// How a request comes in, or a large answer goes out: whether it is the client that is waited for, and what had come
  /// or gone when that was last looked at.
  struct progress {
    bool under_way = false;
    std::size_t done_bytes = 0;
    std::size_t looked_at_bytes = 0;
    rt::time_point looked_at;

    void begin(rt::time_point now);
    [[nodiscard]] bool is_stalled(rt::time_point now, double least_bytes_per_second);
  };
  progress receiving_;
  progress sending_;
  /// How long the request that comes in has waited for memory.
  rt::duration memory_wait_{};

  std::deque<slot, pool_allocator<slot>> slots_;
  std::size_t in_flight_bytes_ = 0;
  /// A produce has been started whose appends aren't queued yet.
  bool queueing_ = false;
  rt::event answered_;
  rt::event progressed_;
  rt::gate running_;
  rt::time_point last_active_;
  std::string client_id_;
  byte_rate produced_{last_active_};
  byte_rate fetched_{last_active_};
  bool has_sent_request_ = false;
  bool writing_ = false;
  /// Of all answers, when that was last looked at.
  std::uint64_t arrived_bytes_ = 0;
  bool closed_ = false;
  bool reading_ = true;
};

}  // namespace moldau::broker
