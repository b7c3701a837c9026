#pragma once

#include <cstddef>
#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "core/http/session.hpp"
#include "core/rt/event.hpp"

namespace moldau::http {

/// Serves a request whose chunked body may stay open: see `body_rules`. A body that ends without a pause gets an
/// ordinary response. Each part passes the checks of a request of its own, so a login that has ended ends the stream.
class server::stream {
 public:
  /// The session has read the request's header. The arguments outlive it.
  stream(server& owner, session& of, const target& where, const body_rules& rules);

  /// Returns whether another request may follow on the connection.
  rt::task<bool> serve();

 private:
  /// Returns the last response, whose body hasn't been sent yet; nothing if the connection has failed.
  rt::task<std::optional<response>> serve_parts();
  /// Moves received bytes into `body_`. Returns the response that refuses them, if any.
  std::optional<response> take_received();
  /// The time at which the whole documents in `body_` go to the handler.
  [[nodiscard]] rt::time_point due_time() const;
  rt::task<response> answer_part(std::size_t size_bytes);
  rt::task<bool> send_part(response part, bool is_last);
  rt::task<bool> send_text(std::string_view text);
  rt::task<void> wait_for_input(rt::time_point deadline);
  rt::task<void> read_once();
  /// Reads and discards the rest of the request for a moment, so that the client sees the response.
  rt::task<void> linger();

  server& owner_;
  session& session_;
  const target& where_;
  /// A copy, because `find_boundary` has state.
  body_rules rules_;
  const request head_;
  /// Received, and not yet given to the handler. The first `whole_bytes_` are whole documents.
  std::string body_;
  std::size_t whole_bytes_ = 0;
  rt::time_point last_part_at_;
  rt::time_point last_input_at_;
  bool has_responded_ = false;
  std::size_t read_bytes_;
  bool is_input_closed_ = false;
  rt::gate reading_;
  bool is_reading_ = false;
  /// Shared with a timer's posted work, which may outlive the stream.
  std::shared_ptr<rt::event> woken_ = std::make_shared<rt::event>();
};

}  // namespace moldau::http
