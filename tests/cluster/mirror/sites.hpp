#pragma once

#include <functional>
#include <list>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "admin/mirror/handover/promote.hpp"
#include "admin/mirror/handover/rejoin.hpp"
#include "admin/mirror/service.hpp"
#include "admin/mirror/status.hpp"
#include "tests/cluster/backup/rig.hpp"

namespace moldau::mirror {

using backup::must;

/// The keys that have a value, with their newest one.
[[nodiscard]] std::map<std::string, std::string> last_values(const backup::record_map& records);

/// A simulated cluster whose hosts are named after it.
struct simulated_site {
  std::vector<std::unique_ptr<scenarios::broker_process>> brokers;
  std::vector<std::string> addresses;
  /// Each broker's server.properties.
  std::vector<std::string> properties;
  std::optional<backup::cluster_client> client;

  /// Whether all brokers serve, and have applied the same metadata records.
  [[nodiscard]] bool has_one_metadata_version() const;
};

/// A mirror on a host of its own.
struct mirror_process {
  testing::sim::host* host = nullptr;
  /// Set when it has ended by itself.
  std::optional<result<void>> outcome = {};
};

/// Two clusters, mirrors between them, and the operator's commands. Each call runs the simulation to its end.
class two_sites {
 public:
  two_sites(testing::sim::simulator& simulation, std::size_t brokers, const std::string& properties = {});
  two_sites(const two_sites&) = delete;
  two_sites& operator=(const two_sites&) = delete;
  ~two_sites();

  mirror_process& start_mirror(simulated_site& from, simulated_site& to, service_options options = {});
  [[nodiscard]] result<void> mirror_once(simulated_site& from, simulated_site& to, service_options options = {});
  /// A null source forces it.
  [[nodiscard]] result<promotion_report> promote(simulated_site* from, simulated_site& to,
                                                 promote_options options = {});
  [[nodiscard]] result<rejoin_plan> rejoin(simulated_site& from, simulated_site& to, bool confirms);
  [[nodiscard]] status status_of(simulated_site& at);
  [[nodiscard]] result<void> run_command(simulated_site* from, simulated_site& to,
                                         std::function<rt::task<result<void>>(site*, site&)> work);

  /// Throws unless the condition holds within that simulated time. It may use the clients.
  void await(const std::string& what, const std::function<bool()>& holds, rt::duration limit = std::chrono::minutes(5));
  /// Starts the brokers that don't run, and waits until all serve.
  void revive(simulated_site& at);
  /// Restarts the broker at that index with further properties.
  void restart_with(simulated_site& at, std::size_t index, const std::string& properties);
  /// Restarts a site of one broker, and returns a function that puts its disk back to this moment.
  [[nodiscard]] std::function<void()> snapshot(simulated_site& of);
  [[nodiscard]] bool has_noted(std::string_view part) const;

  testing::sim::simulator& world;
  testing::sim::host& home;
  backup::timing time;
  /// Only if the properties switch tiered storage on.
  std::optional<scenarios::memory_store> tiered_store;
  simulated_site east;
  simulated_site west;
  std::vector<std::string> notes;

 private:
  void build(simulated_site& site, const std::string& name, std::size_t brokers, const std::string& properties);
  [[nodiscard]] note_sink sink();

  std::list<mirror_process> mirrors_;
};

}  // namespace moldau::mirror
