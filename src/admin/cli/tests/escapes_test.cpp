#include "admin/cli/text/escapes.hpp"

#include <gtest/gtest.h>

namespace moldau::cli {
namespace {

TEST(Escapes, StandForTheBytesThatKcatPrints) {
  EXPECT_EQ(unescape("a\\tb\\x41\\r\\n"), "a\tbA\r\n");
  EXPECT_EQ(unescape("\\033[1mbold"), "\033[1mbold");
  EXPECT_EQ(unescape("a\\0"), std::string("a\0", 2));
  EXPECT_EQ(unescape("\\0b"), std::string("\0b", 2));
}

TEST(Escapes, LeaveAloneWhatTheyDoNotKnow) {
  EXPECT_EQ(unescape("\\q\\xyz\\"), "\\q\\xyz\\");
}

}  // namespace
}  // namespace moldau::cli
