#include "sql/views/durable/status_writer.hpp"

#include <utility>

namespace moldau::views {
namespace {

constexpr std::int64_t heartbeat_interval_ms = sql::view_delay_max_ms / 6;

}  // namespace

status_writer::status_writer(client::producer producer, std::string state_topic, const sql::view_status& last)
    : producer_(std::move(producer)),
      state_topic_(std::move(state_topic)),
      current_ms_(last.current_ms),
      cut_(last.commit) {}

status_writer::~status_writer() {
  static_cast<void>(producer_.purge({.in_flight = true}).get());
}

async<client::delivery> status_writer::send(std::string_view problem, std::int64_t current_ms) {
  if (current_ms != 0) current_ms_ = current_ms;
  const std::string time = std::to_string(current_ms_);
  const header_view headers[] = {{sql::view_current_header, as_bytes(time)}, {sql::view_commit_header, as_bytes(cut_)}};
  return producer_.send({.topic = state_topic_,
                         .partition = sql::view_status_partition,
                         .key = as_bytes(std::string_view("status")),
                         .value = as_bytes(problem),
                         .headers = {headers, cut_.empty() ? 1U : 2U}});
}

result<void> status_writer::publish(std::string_view problem, std::int64_t current_ms) {
  MOLDAU_TRY(send(problem, current_ms).get());
  return {};
}

void status_writer::announce(std::string cut, std::string_view problem) {
  cut_ = std::move(cut);
  static_cast<void>(send(problem, 0));
}

void status_writer::refresh(std::int64_t current_ms, std::string_view problem) {
  if (current_ms >= current_ms_ + (has_refreshed_ ? heartbeat_interval_ms : 1)) {
    has_refreshed_ = true;
    static_cast<void>(send(problem, current_ms));
  }
}

}  // namespace moldau::views
