#include "sql/serve/http/event_stream.hpp"

#include <fmt/format.h>

#include "core/values/json.hpp"
#include "sql/serve/copy/subscription.hpp"
#include "sql/serve/http/requests.hpp"

namespace moldau::serve {
namespace {

constexpr std::chrono::seconds heartbeat_interval{5};
/// A subscriber that is ahead for longer has seen records that the topic has lost, or has a wrong id.
constexpr std::chrono::seconds ahead_time_max{30};

/// `warning` is the one that the subscriber has.
rt::task<result<void>> send_until_error(service_parts& parts, user_access& user, channel& client,
                                        const std::string& name, subscription& events, std::string warning) {
  rt::time_point sent_at = parts.home.now();
  rt::time_point attached_at = sent_at;
  while (true) {
    const auto table = co_await user.authorize(name);
    if (!table) co_return std::unexpected(table.error());
    const auto state = (*table)->state();
    if (state && !*state) co_return std::unexpected(state->error());
    if (state && !(*state)->followed()) co_return needs_key(name);
    if (state && !events.is_within_event() && ((*state)->warning ? *(*state)->warning : "") != warning) {
      warning = (*state)->warning ? *(*state)->warning : "";
      client.output += "event: status\ndata: {\"warning\":";
      if (!warning.empty()) values::append_json_string(client.output, warning);
      client.output += warning.empty() ? "null}\n\n" : "}\n\n";
    }
    result<shared_bytes> next;
    if (state) next = events.next((*state)->followed());
    if (!next) co_return std::unexpected(next.error());
    const rt::time_point now = parts.home.now();
    if (!state || !events.is_ahead()) attached_at = now;
    if (now - attached_at > ahead_time_max) events.restart();
    // It finds dead connections, and keeps the id of a subscriber fresh whose keys rarely change.
    if (next->empty() && !events.is_within_event() && now - sent_at >= heartbeat_interval)
      client.output += events.is_ahead() ? ":\n\n" : fmt::format("id: {}\n\n", events.last_id());
    if (next->empty() && client.output.empty()) {
      co_await (*table)->changed.wait();
      continue;
    }
    sent_at = now;
    bool is_sent = co_await client.flush();
    if (is_sent) is_sent = co_await client.send(*std::move(next));
    if (!is_sent) co_return result<void>();
  }
}

}  // namespace

rt::task<result<void>> stream_events(service_parts& parts, user_access& user, channel& client,
                                     response_writer& responses, stream_request request, table_state opened) {
  std::vector<std::vector<std::string>> keys;
  for (const std::string& text : request.keys) {
    auto key = read_key_parameter(text, opened.followed()->shape.key_parts.size());
    if (!key) co_return std::unexpected(key.error());
    keys.push_back(*std::move(key));
  }
  subscription events(std::move(keys), std::move(request.last_id));
  const result<shared_bytes> first = events.next(opened.followed());
  if (!first) co_return std::unexpected(first.error());
  // A subscriber must not keep a replaced copy alive.
  opened = {};
  responses.keeps_alive = false;
  responses.add_head(200, std::nullopt, "X-Accel-Buffering: no\r\n", "text/event-stream");
  client.output.append("retry: 1000\n\n").append(as_text(*first));
  parts.subscribers->add(1);
  // An `EventSource` may still show a warning of its last connection.
  const std::string warning = responses.is_for_event_source ? "unknown" : "";
  const result<void> ended = co_await send_until_error(parts, user, client, request.table, events, warning);
  parts.subscribers->add(-1);
  if (client.has_timed_out || (!ended && ended.error().code == errc::offset_out_of_range))
    parts.slow_subscribers->add();
  // A client discards an event without an end.
  if (!ended && !events.is_within_event())
    client.output += fmt::format("event: failure\ndata: {}\n\n", write_error(ended.error()));
  co_return result<void>();
}

}  // namespace moldau::serve
