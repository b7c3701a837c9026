#pragma once

#include <memory>
#include <optional>
#include <string>

#include "moldau/streams/steps.hpp"

/// The nodes that read rows, for C++ and Python.
namespace moldau::streams {

struct row_topic {
  /// Its serdes use a `row_decoder`.
  source_spec topic;
  /// The serdes of the decoded keys and rows, for later steps.
  serde_ptr key;
  serde_ptr value;
  /// As `row_options::load_first`.
  std::optional<bool> load_first = {};
};

[[nodiscard]] flow_position add_row_stream(const std::shared_ptr<topology>& in, const row_topic& from,
                                           std::string name);
[[nodiscard]] table_position add_row_table(const std::shared_ptr<topology>& in, const row_topic& from,
                                           const store_options& store);
[[nodiscard]] table_position add_global_row_table(const std::shared_ptr<topology>& in, const row_topic& from,
                                                  const store_options& store);

}  // namespace moldau::streams
