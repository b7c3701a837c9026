#pragma once

#include <cstddef>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <utility>

#include "admin/copy/messages.hpp"
#include "admin/copy/session.hpp"
#include "client/cluster/cluster.hpp"
#include "client/cluster/offset_calls.hpp"
#include "moldau/client/admin.hpp"

/// The mirror, with and without the source's offsets. All of it runs on one core of a `world`. docs/internals/mirror.md
/// has the design.
namespace moldau::mirror {

using copy::note_sink;

/// The connections to one cluster. Call `close`, and let the calls end, before it is destroyed.
class site : public copy::session {
 public:
  /// `role` begins its error messages. A site that `writes` gets an owner token, by which the brokers fence it.
  /// Errors: `invalid_argument`.
  [[nodiscard]] static result<std::unique_ptr<site>> make(rt::world& world, client::client_options options,
                                                          std::string role, bool writes);

  site(const site&) = delete;
  site& operator=(const site&) = delete;

  /// Learns the cluster's id and size. Errors: `inconsistent_cluster_id` if the id has changed since the last call.
  [[nodiscard]] rt::task<result<void>> identify();
  void close();

  [[nodiscard]] rt::world& world() const { return cluster_->world(); }
  [[nodiscard]] const std::shared_ptr<client::cluster>& cluster() const { return cluster_; }
  [[nodiscard]] const std::string& id() const { return id_; }
  [[nodiscard]] std::size_t broker_count() const { return broker_count_; }
  [[nodiscard]] const std::string& owner() const { return owner_; }
  [[nodiscard]] bool is_writer() const { return !owner_.empty(); }
  /// Returns false, at once, when the site is closed.
  [[nodiscard]] rt::task<bool> sleep_ms(std::int64_t ms) const { return cluster_->nap(std::chrono::milliseconds(ms)); }

 private:
  site(client::admin admin, std::shared_ptr<client::cluster> cluster, std::string role, std::string owner)
      : session(admin_, cluster->world(), role),
        admin_(std::move(admin)),
        cluster_(std::move(cluster)),
        role_(std::move(role)),
        owner_(std::move(owner)) {}

  client::admin admin_;
  std::shared_ptr<client::cluster> cluster_;
  std::string role_;
  std::string owner_;
  std::string id_;
  std::size_t broker_count_ = 0;
};

/// The clusters of one command.
struct site_options {
  /// Empty for commands that need only the destination.
  std::optional<client::client_options> source;
  client::client_options destination;
  /// For a plain mirror. Its destination doesn't fence it, and may be its source.
  bool is_plain = false;
};

/// Connects, runs `work`, and closes the connections. The source is null if the options have none.
/// Errors: `invalid_argument` if both addresses lead to one cluster, unless `is_plain`; those of connecting and of
/// `work`.
[[nodiscard]] rt::task<result<void>> with_sites(rt::world& world, site_options options,
                                                std::function<rt::task<result<void>>(site*, site&)> work);

}  // namespace moldau::mirror
