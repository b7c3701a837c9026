#include "admin/cli/text/json_reader.hpp"

#include <gtest/gtest.h>

#include <string>
#include <vector>

namespace moldau::cli {
namespace {

/// Lines of a text.
class text_input final : public io::input {
 public:
  explicit text_input(std::string text) : text_(std::move(text)) {}
  result<bool> next(char delimiter, std::string& into) override {
    if (at_ >= text_.size()) return false;
    const std::size_t end = std::min(text_.find(delimiter, at_), text_.size());
    into = text_.substr(at_, end - at_);
    at_ = end + 1;
    return true;
  }
  std::uint64_t read_bytes() const override { return at_; }
  std::optional<std::uint64_t> total_bytes() const override { return text_.size(); }

 private:
  std::string text_;
  std::size_t at_ = 0;
};

/// The values with the lines where they begin, and what is wrong at the end.
std::vector<std::string> values(std::string text) {
  text_input input(std::move(text));
  json_reader from(input, '\n');
  std::vector<std::string> out;
  while (true) {
    const auto next = from.next();
    if (next && !*next) return out;
    out.push_back(std::to_string(from.line()) + ": " + (next ? (*next)->dump() : next.error().message));
    if (!next) return out;
  }
}

using texts = std::vector<std::string>;

TEST(JsonReader, TakesALineEachSeveralLinesAndArrays) {
  EXPECT_EQ(values("{\"a\":1}\n \t\n{\"b\":[2]}"), (texts{"1: {\"a\":1}", "3: {\"b\":[2]}"}));
  EXPECT_EQ(values("{\n  \"a\": \"}\"\n}\n{\"b\": 2} {}"), (texts{"1: {\"a\":\"}\"}", "4: {\"b\":2}", "4: {}"}));
  EXPECT_EQ(values("[{\"a\":1},\n{\"b\":2}]\n[]\n{}"), (texts{"1: {\"a\":1}", "2: {\"b\":2}", "4: {}"}));
  EXPECT_EQ(values(""), texts{});
}

TEST(JsonReader, KeepsTheSourceOfEachValue) {
  text_input input("[{\"a\":1.10}, {\"b\":\n2}]\n{}");
  json_reader from(input, '\n');
  texts sources;
  while (from.next().value()) sources.emplace_back(from.source());
  EXPECT_EQ(sources, (texts{"{\"a\":1.10}", "{\"b\":\n2}", "{}\n"}));
}

TEST(JsonReader, SaysWhereAValueBeginsThatIsBroken) {
  EXPECT_EQ(values("{}\n{\"a\":1\n{}"), (texts{"1: {}", "2: it isn't JSON"}));
  EXPECT_EQ(values("[{}\n{}]"), (texts{"1: {}", "2: a comma is missing before it"}));
  EXPECT_EQ(values(std::string("{}\0{}", 5)), (texts{"1: {}", "1: it isn't JSON"}));
  EXPECT_EQ(values("[{},"), (texts{"1: {}", "1: the array isn't closed"}));
}

}  // namespace
}  // namespace moldau::cli
