#pragma once

namespace moldau::metadata {

// Type numbers of the metadata records that several tests expect.
inline constexpr int config_record = 4;
inline constexpr int feature_level = 12;

}  // namespace moldau::metadata
