#include "connect/client_traffic.hpp"

#include <map>
#include <memory>
#include <mutex>
#include <utility>

#include "moldau/client/statistics.hpp"

namespace moldau::connect {
namespace {

constexpr std::int64_t traffic_interval_ms = 5000;

struct traffic_table {
  struct row {
    client_traffic sum;
    int clients = 0;
  };

  std::mutex mutex;
  std::map<std::pair<std::string, std::string>, row> rows;
};

const std::shared_ptr<traffic_table>& process_traffic() {
  static const auto table = std::make_shared<traffic_table>();
  return table;
}

/// One client's part of a row. Its bytes stay in the row when it ends, so that the counters never fall.
class traffic_share {
 public:
  explicit traffic_share(const client_traffic& of) : key_(of.kind, of.client_id) {
    const std::lock_guard held(table_->mutex);
    ++table_->rows.try_emplace(key_, traffic_table::row{.sum = {.kind = of.kind, .client_id = of.client_id}})
          .first->second.clients;
  }
  traffic_share(const traffic_share&) = delete;
  traffic_share& operator=(const traffic_share&) = delete;
  ~traffic_share() {
    const std::lock_guard held(table_->mutex);
    const auto found = table_->rows.find(key_);
    found->second.sum.connections -= connections_;
    if (--found->second.clients == 0) table_->rows.erase(found);
  }

  void update(const client_traffic& now) {
    const std::lock_guard held(table_->mutex);
    client_traffic& sum = table_->rows.at(key_).sum;
    sum.connections += now.connections - std::exchange(connections_, now.connections);
    sum.sent_bytes += now.sent_bytes - std::exchange(sent_bytes_, now.sent_bytes);
    sum.received_bytes += now.received_bytes - std::exchange(received_bytes_, now.received_bytes);
  }

 private:
  /// A client may outlive static objects.
  const std::shared_ptr<traffic_table> table_ = process_traffic();
  const std::pair<std::string, std::string> key_;
  std::int64_t connections_ = 0;
  std::int64_t sent_bytes_ = 0;
  std::int64_t received_bytes_ = 0;
};

client_traffic sum_over_brokers(const client::statistics& counted) {
  client_traffic out{.kind = counted.kind, .client_id = counted.client_id};
  for (const client::broker_statistics& broker : counted.brokers) {
    out.connections += static_cast<std::int64_t>(broker.connections);
    out.sent_bytes += static_cast<std::int64_t>(broker.sent_bytes);
    out.received_bytes += static_cast<std::int64_t>(broker.received_bytes);
  }
  return out;
}

}  // namespace

void observe_traffic(client::client_options& options) {
  options.statistics_interval_ms = traffic_interval_ms;
  // Each client has its own copy of this function, so the share that its first call makes lives as long as the client.
  options.on_statistics = [share = std::shared_ptr<traffic_share>()](const client::statistics& counted) mutable {
    const client_traffic now = sum_over_brokers(counted);
    if (!share) share = std::make_shared<traffic_share>(now);
    share->update(now);
  };
}

std::vector<client_traffic> observed_traffic() {
  traffic_table& table = *process_traffic();
  const std::lock_guard held(table.mutex);
  std::vector<client_traffic> out;
  for (const auto& [key, row] : table.rows) out.push_back(row.sum);
  return out;
}

}  // namespace moldau::connect
