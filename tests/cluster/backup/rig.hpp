#pragma once

#include <fmt/format.h>

#include <functional>
#include <map>
#include <optional>
#include <set>
#include <source_location>
#include <stdexcept>
#include <string>
#include <vector>

#include "admin/backup/create.hpp"
#include "admin/backup/restore.hpp"
#include "core/config/topic_origin.hpp"
#include "moldau/client/producer.hpp"
#include "tests/sim/broker_group.hpp"
#include "tests/sim/memory_store.hpp"

namespace moldau::backup {

struct plain_record {
  std::string key;
  std::optional<std::string> value;

  friend bool operator==(const plain_record&, const plain_record&) = default;
};
void PrintTo(const plain_record& record, std::ostream* to);
using record_map = std::map<std::int64_t, plain_record>;

/// The value of a call that must succeed.
template <typename T, typename Error>
T must(std::expected<T, Error> outcome, std::source_location where = std::source_location::current()) {
  if (!outcome)
    throw std::runtime_error(fmt::format("{}:{}: {}", where.file_name(), where.line(), outcome.error().message));
  if constexpr (!std::is_void_v<T>) return *std::move(outcome);
}

inline constexpr const char* authorizer_properties =
    "authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer\nsuper.users=User:ANONYMOUS\n";

[[nodiscard]] inline client::acl_binding read_acl(const std::string& user, std::string topic, bool allows = true) {
  return {.name = std::move(topic),
          .principal = "User:" + user,
          .operation = client::acl_operation::read,
          .permission = allows ? client::acl_permission::allow : client::acl_permission::deny};
}

/// A deep copy of a folder of a simulated disk, with all entries durable.
[[nodiscard]] testing::sim::disk_image::node copy_tree(const testing::sim::inode& of);

/// One cluster as its clients see it. Each call runs the simulation to its end, and throws if it fails.
class cluster_client {
 public:
  cluster_client(const timing& time, client::client_options options);

  [[nodiscard]] client::admin& admin() { return admin_; }
  [[nodiscard]] const client::client_options& options() const { return options_; }
  template <typename Outcomes>
  Outcomes all(async<Outcomes> call, std::source_location where = std::source_location::current()) {
    Outcomes out = must(time_.wait(std::move(call)), where);
    for (const auto& [key, outcome] : out) must(outcome, where);
    return out;
  }

  topic_id create(const std::string& topic, std::int32_t partitions, std::map<std::string, std::string> settings = {});
  enum class writing : std::uint8_t { plain, committed, aborted };
  /// Returns the records by their offsets.
  record_map write(const topic_partition& to, const std::vector<plain_record>& records, writing how = writing::plain);
  /// The committed records.
  [[nodiscard]] record_map read(const topic_partition& from);
  [[nodiscard]] std::int64_t start_of(const topic_partition& at);
  [[nodiscard]] std::int64_t end_of(const topic_partition& at);
  /// Groups whose names begin with "queue" are share groups.
  void commit(const std::string& group, const topic_partition& at, std::int64_t position);
  [[nodiscard]] std::map<topic_partition, std::int64_t> offsets_of(const std::string& group);
  /// "absent" if the topic has no such setting.
  [[nodiscard]] std::string setting(const std::string& topic, const std::string& name);
  [[nodiscard]] std::vector<topic_id> ancestors_of(const std::string& topic);
  [[nodiscard]] std::set<client::acl_binding> acls();
  void add_acls(std::vector<client::acl_binding> acls);
  void remove_acl(const client::acl_binding& acl);
  /// Whether a fetch from any of the partition's offsets returns a batch without records.
  [[nodiscard]] bool serves_empty_batches(const topic_partition& of);
  /// Writes a record with a new producer, and returns that producer's id.
  [[nodiscard]] producer_id write_with_new_producer(const topic_partition& to);

 private:
  const timing& time_;
  client::client_options options_;
  client::admin admin_;
};

/// A simulated cluster to back up, a store in memory, and one broker to restore into.
class rig {
 public:
  /// The properties are added to the brokers' own.
  rig(testing::sim::simulator& world, std::size_t source_brokers, const std::string& source_properties = {},
      const std::string& target_properties = {});
  rig(const rig&) = delete;
  rig& operator=(const rig&) = delete;
  ~rig();

  [[nodiscard]] result<catalog> back_up(create_options options = {});
  [[nodiscard]] result<catalog> restore(const restore_options& options = {});
  [[nodiscard]] archive open_archive();
  [[nodiscard]] bool has_noted(std::string_view part) const;

  testing::sim::simulator& world;
  /// Waits without calling `meanwhile`.
  timing time;
  scenarios::verdict found;
  scenarios::broker_group source_brokers;
  scenarios::memory_store tiered_store;
  scenarios::broker_process target_broker;
  testing::sim::host& home;
  std::optional<cluster_client> source;
  std::optional<cluster_client> target;

  std::map<std::string, shared_bytes> objects;
  /// Called before each request to the store, which its error replaces.
  std::function<result<void>(const object_store::request&)> on_store_request;
  /// Called before and after each wait of a backup for the cluster.
  std::function<void()> meanwhile;
  /// Called after each wait of a restore for an admin request. It may throw, as if the tool were killed.
  std::function<void()> during_restore;
  /// Of the last backup or restore.
  std::vector<std::string> notes;
  std::uint64_t copied_bytes = 0;

 private:
  result<catalog> run_tool(cluster_client& against, const timing& waits, const timing& batch_waits,
                           const std::function<result<catalog>(const surroundings&)>& action);
};

}  // namespace moldau::backup
