#pragma once

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <memory>
#include <stdexcept>
#include <string>
#include <vector>

#include "core/schema/formats/parsed_schema.hpp"

namespace moldau::registry_tests {

using schema::format;
using ::testing::HasSubstr;

/// Ends the test with the error's message.
template <typename T>
T must(result<T> outcome) {
  if (!outcome) throw std::runtime_error(outcome.error().message);
  if constexpr (!std::is_void_v<T>) return *std::move(outcome);
}

/// The error's message, or a text that no test expects.
template <typename T>
std::string failure_of(const result<T>& outcome) {
  return outcome ? "(it succeeded)" : outcome.error().message;
}

inline std::unique_ptr<schema::parsed_schema> parsed(format type, std::string text,
                                                     const std::vector<schema::dependency>& dependencies = {}) {
  return must(schema::parse_schema({.type = type, .text = std::move(text)}, dependencies));
}

/// An Avro record called R.
inline std::string avro_record(std::string_view fields) {
  return R"({"type":"record","name":"R","fields":[)" + std::string(fields) + "]}";
}

inline std::string repeated(std::string_view text, int times) {
  std::string out;
  for (int i = 0; i < times; ++i) out += text;
  return out;
}

}  // namespace moldau::registry_tests
