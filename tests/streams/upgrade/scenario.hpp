#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <vector>

#include "moldau/streams/builder.hpp"

/// An application with every kind of store and internal topic. Its first records were processed by the release e22d06f
/// (see record.cpp), so neither the topology nor the input may change.
namespace moldau::streams::upgrade {

inline constexpr const char* application_id = "app";
/// Numbers of input records: before the clean close, before the kill, and in all.
inline constexpr std::size_t records_until_close = 24;
inline constexpr std::size_t records_until_kill = 48;
inline constexpr std::size_t records_in_all = 120;

struct input_record {
  std::string topic;
  std::string key;
  std::string value;
  std::int64_t timestamp_ms = 0;
};

/// Adds the steps to `flow`.
[[nodiscard]] builder make_topology(builder flow = builder());
[[nodiscard]] std::vector<std::string> input_topics();
[[nodiscard]] std::vector<std::string> output_topics();
/// Times rise with the index, so the order of processing is fixed.
[[nodiscard]] input_record input_at(std::size_t index);

}  // namespace moldau::streams::upgrade
