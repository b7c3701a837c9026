#pragma once

#include <atomic>
#include <memory>
#include <string>

#include "admin/console/options.hpp"
#include "admin/console/records.hpp"
#include "admin/console/sampler.hpp"
#include "admin/console/source.hpp"
#include "admin/console/trends.hpp"

namespace moldau::console {

/// The cluster as one user sees it: clients with that user's credentials, and their samples. Without logins to the
/// cluster, all requests share one. Belongs to its world's core; workers use `settings`, `admin` and `records`.
class workspace {
 public:
  /// Errors: those of `client::admin::make`.
  [[nodiscard]] static result<std::shared_ptr<workspace>> make(rt::world& home, options settings, std::string user);
  workspace(rt::world& home, std::unique_ptr<const options> settings, std::string user, cluster_sampler sampler,
            client::admin admin);

  /// Takes samples until `stop`.
  [[nodiscard]] static rt::task<void> run(std::shared_ptr<workspace> self);
  /// Requests that wait for the cluster fail.
  void stop();
  void refresh() { cluster_.refresh(); }

  /// For new clients. The bootstrap servers include the brokers of the last good sample.
  [[nodiscard]] options settings() const { return *current_settings_.load(); }
  /// The cluster's user who has logged in; empty if the console uses its own credentials.
  [[nodiscard]] const std::string& user() const { return user_; }
  /// Serves requests, so that they don't wait behind a sample.
  [[nodiscard]] client::admin& admin() { return admin_; }
  [[nodiscard]] record_browser records();
  [[nodiscard]] const sampled_source<cluster_sample>& cluster() const { return cluster_; }
  [[nodiscard]] const lag_history& history() const { return history_; }

 private:
  /// Runs on a worker.
  [[nodiscard]] result<cluster_sample> take_sample(const cluster_sample& before);
  void use_sample();

  rt::world& home_;
  /// `sampler_` refers to it from before this object exists.
  const std::unique_ptr<const options> settings_;
  std::atomic<std::shared_ptr<const options>> current_settings_;
  const std::string user_;
  cluster_sampler sampler_;
  client::admin admin_;
  sampled_source<cluster_sample> cluster_;
  lag_history history_;
};

}  // namespace moldau::console
