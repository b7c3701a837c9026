#pragma once

#include <gtest/gtest.h>

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <string>

#include <fmt/format.h>

#include "tests/client/playground.hpp"

namespace moldau::client {

/// What an application does with the cluster, under a name of its own each time; what went wrong with it, or nothing.
using deed = std::function<std::string(playground& in, const std::string& name)>;

inline std::string text_of(api key) {
  return std::to_string(static_cast<int>(key));
}

/// Has the connection cut at every single byte of the first request of that kind, or (`cut_response`) of its answer.
/// The deed has to get over it each time.
inline void cut_at_every_byte(fault::kind where, api of, const deed& run, std::int32_t brokers = 1) {
  playground in({.brokers = brokers});
  std::size_t answer_bytes = 0;
  in.cluster().inject({.what = fault::kind::change, .of = of, .times = 100'000, .change = [&](auto& answer) {
                         answer_bytes = std::max(answer_bytes, answer.size());
                       }});
  // All names are equally long, and with them the frames.
  ASSERT_EQ(run(in, "t-none"), "");
  in.cluster().clear_faults();
  std::size_t size = answer_bytes;
  if (where == fault::kind::cut_request) {
    size = 0;
    for (const auto& seen : in.cluster().requests()) {
      if (seen.api == of) size = std::max(size, seen.size_bytes + 4);
    }
  }
  ASSERT_GT(size, 0U) << "nothing of that kind is asked";
  for (std::size_t byte = 0; byte <= size; ++byte) {
    in.cluster().inject({.what = where, .of = of, .byte = byte});
    ASSERT_EQ(run(in, fmt::format("t-{:04}", byte)), "") << "cut at byte " << byte << " of " << size;
    ASSERT_EQ(in.cluster().faults_left(), 0U) << "byte " << byte << " of " << size;
  }
}

}  // namespace moldau::client
