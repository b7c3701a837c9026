#include "server/broker/authentication/login_monitor.hpp"

#include <chrono>
#include <utility>

namespace moldau::broker {

login_monitor::login_monitor(base::metrics& registry, unsigned cores, const base::logger& log) : log_(log) {
  for (unsigned core = 0; core < cores; ++core) {
    counters_.push_back({
        registry.make_counter("kafka_server_socket_server_metrics_successful_authentication_total",
                              "Connections that passed TLS and SASL"),
        registry.make_counter("kafka_server_socket_server_metrics_failed_authentication_total",
                              "Connections that were refused by TLS or SASL, or took too long"),
        registry.make_counter("kafka_server_socket_server_metrics_successful_reauthentication_total",
                              "SASL sessions that were renewed"),
        registry.make_counter("kafka_server_socket_server_metrics_failed_reauthentication_total",
                              "SASL sessions whose renewal was refused"),
        registry.make_counter("kafka_server_socket_server_metrics_expired_connections_killed_count",
                              "Connections that were closed because they were used after their SASL session"),
    });
  }
}

void login_monitor::count(const rt::world& here, login_event what) {
  counters_[here.core()][static_cast<std::size_t>(what)]->add();
}

void login_monitor::log_failure(const rt::world& here, std::string line) {
  const std::scoped_lock locked(guard_);
  if (here.now() >= minute_end_) {
    minute_end_ = here.now() + std::chrono::minutes(1);
    logged_.clear();
  }
  if (logged_.size() >= lines_per_minute) return;
  const auto [place, is_new] = logged_.insert(std::move(line));
  if (!is_new) return;
  log_.warn("{}", *place);
  if (logged_.size() == lines_per_minute) log_.warn("further failed authentications of this minute aren't logged");
}

}  // namespace moldau::broker
