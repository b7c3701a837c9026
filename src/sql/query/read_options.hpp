#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <string_view>

#include "moldau/client/consumer.hpp"
#include "moldau/connect/transform.hpp"
#include "moldau/schema/registry_client.hpp"

namespace moldau::sql {

struct read_options {
  /// The user's login and fetch sizes. Queries use no group, and read only committed records.
  client::consumer_options consumer = {};
  std::optional<schema::registry_client> registry = {};
  /// Names of `records::form`, for topics whose query names none.
  std::string key_type = "auto";
  std::string value_type = "auto";
  /// Infer the columns from every record instead of a sample.
  bool samples_all = false;
  /// Skip and count the records that don't fit the columns. Otherwise they fail the query.
  bool skips_bad_records = false;
  /// Both are called from any thread, one call at a time. Progress is counted in offsets.
  std::function<void(std::uint64_t done, std::uint64_t total)> on_progress = [](std::uint64_t, std::uint64_t) {};
  std::function<void(std::string_view)> on_warning = [](std::string_view) {};
  /// A record for which it returns true fails the query. It may be null.
  bool (*holds_secrets)(const record_view&) = nullptr;
  /// A value for which it returns true has no part in the columns' types. It may be empty.
  std::function<bool(std::string_view topic, const connect::typed_value&)> is_bad_sample = {};
  /// The time since 1970. Without it, a query doesn't notice that a view's heartbeats have stopped.
  std::function<std::int64_t()> wall_ms = {};
};

}  // namespace moldau::sql
