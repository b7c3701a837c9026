#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <vector>

#include "common/http/http_client.hpp"
#include "moldau/connect/connector.hpp"

namespace moldau::connectors::search {

enum class null_values : std::uint8_t { fail, ignore, remove };
enum class bad_documents : std::uint8_t { fail, warn, ignore };

/// The sink's settings, read once.
struct search_options {
  http_options http;
  std::int64_t batch_records = 2000;
  std::int64_t batch_bytes = 5 << 20;
  std::int64_t retries = 5;
  /// After `retries`, the worker goes on retrying a cluster that doesn't respond.
  bool retries_outages = false;
  std::int64_t backoff_ms = 100;
  bool ignores_keys = false;
  std::vector<std::string> topics_without_keys;
  bool ignores_schemas = false;
  std::vector<std::string> topics_without_schemas;
  /// Dates and times are written as ISO 8601 text and decimals as numbers, unless their field is mapped otherwise.
  bool keeps_types = false;
  bool has_compact_maps = true;
  null_values nulls = null_values::fail;
  bad_documents malformed = bad_documents::fail;
  bool drops_invalid = false;
  /// A dead-letter topic takes the records that are left out.
  bool keeps_skipped = false;
  bool upserts = false;
  bool has_versions = true;
  std::string version_header;
  bool has_generated_ids = false;
  /// "logs-orders-${topic}"; empty: plain indexes.
  std::string data_stream;
  std::vector<std::string> timestamp_fields;
  bool creates_indexes = true;
  /// By topic.
  std::map<std::string, std::string, std::less<>> resources;

  [[nodiscard]] static search_options from(const connect::settings& with);
};

[[nodiscard]] connect::config_definition search_definition();
[[nodiscard]] std::vector<connect::config_mistake> check_search(const connect::settings& with);
/// A warning for each key of Java's connector that is set and has no effect here.
[[nodiscard]] std::vector<std::string> ignored_search_keys(const connect::settings& with);

}  // namespace moldau::connectors::search
