#include "sql/views/durable/status_writer.hpp"

#include <utility>

#include "sql/query/view_status.hpp"

namespace moldau::views {
namespace {

constexpr std::int64_t heartbeat_interval_ms = sql::view_delay_max_ms / 6;

}  // namespace

status_writer::status_writer(client::producer producer, std::string state_topic, std::int64_t current_ms)
    : producer_(std::move(producer)), state_topic_(std::move(state_topic)), current_ms_(current_ms) {}

status_writer::~status_writer() {
  static_cast<void>(producer_.purge({.in_flight = true}).get());
}

async<client::delivery> status_writer::send(std::string_view problem, std::int64_t current_ms) {
  if (current_ms != 0) current_ms_ = current_ms;
  const std::string time = std::to_string(current_ms_);
  const header_view header{sql::view_current_header, as_bytes(time)};
  return producer_.send({.topic = state_topic_,
                         .partition = sql::view_status_partition,
                         .key = as_bytes(std::string_view("status")),
                         .value = as_bytes(problem),
                         .headers = {&header, 1}});
}

result<void> status_writer::publish(std::string_view problem, std::int64_t current_ms) {
  MOLDAU_TRY(send(problem, current_ms).get());
  return {};
}

void status_writer::refresh(std::int64_t current_ms, std::string_view problem) {
  if (current_ms >= current_ms_ + (has_refreshed_ ? heartbeat_interval_ms : 1)) {
    has_refreshed_ = true;
    static_cast<void>(send(problem, current_ms));
  }
}

}  // namespace moldau::views
