#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "moldau/client/consumer.hpp"
#include "moldau/client/producer.hpp"
#include "moldau/streams/application.hpp"

namespace moldau::streams {

/// Follows the mistake of a setting that conflicts with exactly-once.
inline constexpr const char* at_least_once_remedy = ": remove that setting, or set processing.guarantee=at_least_once";

/// The options of the clients that an application makes.
struct client_settings {
  /// Without a transactional id: each thread adds its own.
  client::producer_options producer;
  /// Its `offset_reset` is the application's, and its `instance_id` the user's.
  client::consumer_options main_consumer;
  client::consumer_options restore_consumer;
  client::consumer_options global_consumer;
  client::client_options admin;
  /// Properties that have no effect, to be logged once.
  std::vector<std::string> ignored;
  /// How often the topics that match the patterns are listed.
  std::int64_t topic_listing_interval_ms = 0;

  /// The same with all callbacks on `handlers`.
  [[nodiscard]] client_settings calling_back_on(executor* handlers) const;
};

/// Applies `options.client_properties` on top of `options.client`. Errors: `errc::invalid_argument` with every mistake,
/// a line each.
[[nodiscard]] result<client_settings> settle_clients(const application_options& options);

/// `options.commit_interval_ms`, or the default of its guarantee.
[[nodiscard]] std::int64_t commit_interval_of(const application_options& options);

/// Whether a property without a prefix belongs in `client_options`.
[[nodiscard]] bool is_shared_client_property(std::string_view property);

}  // namespace moldau::streams
