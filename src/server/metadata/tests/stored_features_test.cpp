#include "server/metadata/stored_features.hpp"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <cstdint>
#include <initializer_list>
#include <string>
#include <string_view>
#include <utility>

#include "core/wire/metadata/feature_level_record.hpp"
#include "server/metadata/format.hpp"
#include "server/metadata/records.hpp"

namespace moldau::metadata {
namespace {

/// The refusal of a fresh cluster's levels after these changes; empty if there is none.
std::string refusal_after(std::initializer_list<std::pair<std::string_view, std::int16_t>> changes) {
  stored_features features;
  for (const shared_bytes& record : default_bootstrap_records()) features.observe(record);
  for (const auto& [name, level] : changes) {
    wire::metadata::feature_level_record record;
    record.name = name;
    record.feature_level = level;
    features.observe(encode_record(record, 0));
  }
  const auto checked = features.check_supported();
  return checked ? std::string() : checked.error().message;
}

TEST(StoredFeatures, NamesEveryUnsupportedLevel) {
  using ::testing::HasSubstr;
  EXPECT_EQ(refusal_after({}), "");
  EXPECT_THAT(refusal_after({{"metadata.version", 99}, {"share.version", 9}}),
              HasSubstr("metadata.version 99 (moldau supports 7 to 33) and share.version 9"));
  EXPECT_THAT(refusal_after({{"future.version", 1}}), HasSubstr("future.version 1 (moldau doesn't know"));
  EXPECT_THAT(refusal_after({{"metadata.version", 4}}), HasSubstr("Raise that level"));
}

TEST(StoredFeatures, AcceptsALevelThatWasLoweredAgain) {
  EXPECT_EQ(refusal_after({{"share.version", 9}, {"future.version", 1}, {"share.version", 1}, {"future.version", 0}}),
            "");
}

}  // namespace
}  // namespace moldau::metadata
