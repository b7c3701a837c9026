#pragma once

#include <map>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "connect/stores/offsets.hpp"
#include "connect/worker_config.hpp"
#include "core/rt/event.hpp"
#include "core/rt/world.hpp"

namespace moldau::connect {

/// The offsets of one source connector. With `offsets.storage.topic` they are written to that topic and to the worker's
/// store, and the topic wins when both have one (KIP-618). Cheap to copy. `find` is for any thread.
class source_offsets {
 public:
  source_offsets(std::string connector, offset_store& shared, offset_store* own, std::string topic)
      : connector_(std::move(connector)), shared_(&shared), own_(own), topic_(std::move(topic)) {}

  /// Returns once all offsets that were stored so far have been read. It waits for open transactions in their topics.
  /// Errors: `errc::timed_out`.
  [[nodiscard]] rt::task<result<void>> catch_up() const;

  /// Null if there is none.
  [[nodiscard]] value find(const value& partition) const;
  [[nodiscard]] std::vector<source_offset> all() const;
  /// A null offset is forgotten.
  [[nodiscard]] rt::task<result<void>> write(std::vector<source_offset> offsets) const;

  /// For a task that writes its offsets in its transactions: their topic, and their records. Any thread.
  [[nodiscard]] const std::string& topic() const { return topic_; }
  [[nodiscard]] std::vector<offset_table::entry> to_write(const std::vector<source_offset>& offsets) const;
  /// Copies such offsets to the worker's store after their commit, if they went to the connector's own topic.
  [[nodiscard]] rt::task<result<void>> copy_to_worker(std::vector<source_offset> offsets) const;

 private:
  std::string connector_;
  offset_store* shared_;
  offset_store* own_;
  std::string topic_;
};

/// The worker's offset store, and the topics that connectors name for themselves. Lives on its world's core.
class source_offset_stores {
 public:
  source_offset_stores(rt::world& home, const worker_config& config, offset_store& shared, std::string cluster_id);
  ~source_offset_stores();

  /// Returns once all offsets that were stored so far have been read. Creates the connector's topic if it is missing.
  /// `config` has its references resolved.
  [[nodiscard]] rt::task<result<source_offsets>> open(std::string connector, properties config);
  /// The same without waiting for open transactions: call `catch_up` before reading.
  [[nodiscard]] rt::task<result<source_offsets>> locate(std::string connector, properties config);
  rt::task<void> stop();

 private:
  struct own_topic;

  /// Null if it is the worker's own topic.
  [[nodiscard]] rt::task<result<offset_store*>> open_topic(client::client_options cluster, std::string topic);

  rt::world& home_;
  const worker_config& config_;
  offset_store& shared_;
  std::string cluster_id_;
  /// By bootstrap servers and topic name. They stay until the worker stops: abandoned threads may still read them.
  std::map<std::pair<std::vector<std::string>, std::string>, std::unique_ptr<own_topic>> topics_;
  rt::event opened_;
};

}  // namespace moldau::connect
