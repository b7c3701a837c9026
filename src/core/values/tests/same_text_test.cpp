#include "core/values/same_text.hpp"

#include <gtest/gtest.h>

#include <string>

namespace moldau::values {
namespace {

TEST(SameText, FindsADifferenceAtEveryPositionOfEverySize) {
  for (std::string text; text.size() < 20; text += static_cast<char>('a' + text.size())) {
    EXPECT_TRUE(is_same_text(text, std::string(text))) << text;
    EXPECT_FALSE(is_same_text(text, text + "a")) << text;
    for (std::size_t at = 0; at < text.size(); ++at) {
      EXPECT_FALSE(is_same_text(text, std::string(text).replace(at, 1, "_"))) << text << " at " << at;
    }
  }
}

}  // namespace
}  // namespace moldau::values
