#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <chrono>
#include <nlohmann/json.hpp>
#include <sstream>
#include <string>
#include <vector>

#include "core/security/audit/log.hpp"
#include "testing/sim/simulator.hpp"

namespace moldau::security::audit {
namespace {

using ::testing::HasSubstr;

nlohmann::json audited_text(std::string_view text) {
  json_line line(0, "test");
  line.text("text", text);
  const std::string out = std::move(line).finish();
  EXPECT_EQ(out.find_first_of("\r\n"), out.size() - 1);
  return nlohmann::json::parse(out);
}

TEST(AuditLine, KeepsAnyBytesAsTextOfOneLine) {
  for (const std::string& text :
       {std::string("a\"}\r\n{\\"), std::string("\0\x1b\x7f", 3), std::string("é\u0085\u2028😀")}) {
    EXPECT_EQ(audited_text(text)["text"], text);
  }
  EXPECT_EQ(audited_text("a\xff\xc2")["text"], "a\ufffd\ufffd");
  EXPECT_EQ(audited_text("\xed\xa0\x80")["text"], "\ufffd\ufffd\ufffd");
  EXPECT_EQ(format_time(1'709'251'199'007), "2024-02-29T23:59:59.007Z");
}

TEST(AuditLine, SaysThatItWasCut) {
  EXPECT_FALSE(audited_text(std::string(json_line::text_bytes_max, 'x')).contains("truncated"));
  EXPECT_EQ(audited_text(std::string(json_line::text_bytes_max + 1, 'x'))["truncated"], true);
  json_line line(0, "test");
  line.open_array("all");
  for (int i = 0; i < 20'000; ++i) line.open_object({}).number("i", i).open_array("more").close().close();
  const std::string out = std::move(line.close()).finish();
  EXPECT_LT(out.size(), json_line::line_bytes_max + 100);
  EXPECT_EQ(nlohmann::json::parse(out)["truncated"], true);
}

TEST(AuditLine, ContinuesAChangeOnFurtherLinesAndCutsNothing) {
  const std::string long_text(3 * json_line::text_bytes_max, 'x');
  for (const outcome how : {outcome::success, outcome::unknown}) {
    json_line line(0, event_kind::change, how, {.principal = "User:a"});
    line.text("a \"key\"", long_text).open_object("outer").open_array("all");
    for (int i = 0; i < 20'000; ++i) line.open_object({}).open_array("inner").number({}, i).close().close();
    std::istringstream lines(std::move(line.close().close()).finish());
    int items = 0;
    int parts = 0;
    for (std::string text; std::getline(lines, text);) {
      EXPECT_LT(text.size(), json_line::line_bytes_max + long_text.size() + 300);
      const auto event = nlohmann::json::parse(text);
      EXPECT_EQ(event.at("a \"key\"").get<std::string>(), long_text);
      EXPECT_EQ(event.at("part").get<int>(), ++parts);
      for (const auto& one : event.at("outer").at("all")) ASSERT_EQ(one.at("inner").at(0).get<int>(), items++);
      EXPECT_EQ(event.contains("continued"), items < 20'000);
    }
    EXPECT_EQ(items, 20'000);
  }
}

class AuditLogTest : public ::testing::Test {
 protected:
  void open(log_options options = {}) {
    options.directory = "/audit";
    log_ = log::open(host_.core(), options, metrics_).value();
  }
  void write(outcome how, int number, std::size_t padding_bytes = 0) {
    log_->write(host_.core(), event_kind::change, how, {.principal = "User:a"},
                [&](json_line& line) { line.number("n", number).text("padding", std::string(padding_bytes, 'x')); });
  }
  void settle() { simulator_.run_for(std::chrono::seconds(5)); }
  std::vector<nlohmann::json> events_of(const std::string& file) {
    std::istringstream lines(std::string(as_text(host_.core().files().read_file("/audit/" + file).value())));
    std::vector<nlohmann::json> out;
    for (std::string line; std::getline(lines, line);) out.push_back(nlohmann::json::parse(line, nullptr, false));
    return out;
  }

  moldau::testing::sim::simulator simulator_{1, moldau::testing::sim::calm()};
  decltype(simulator_.add_host("a")) host_ = simulator_.add_host("a");
  base::metrics metrics_;
  std::unique_ptr<log> log_;
};

TEST_F(AuditLogTest, AHungDiskDropsFailuresButNoChangeAndCountsThem) {
  open();
  host_.disk().set_hung_directory("/audit");
  write(outcome::denied, 0);
  settle();
  constexpr int denials = 400;
  for (int n = 1; n < denials; ++n) write(outcome::denied, n, 4000);
  write(outcome::success, 7);
  settle();
  host_.disk().set_hung_directory("");
  settle();
  const auto failures = events_of("failures.jsonl");
  ASSERT_EQ(failures.back()["event"], "dropped");
  const int dropped = failures.back()["count"];
  EXPECT_EQ(std::ssize(failures) - 1 + dropped, denials);
  EXPECT_THAT(metrics_.text(), HasSubstr("dropped_events_total{file=\"failures\"} " + std::to_string(dropped) + "\n"));
  EXPECT_THAT(metrics_.text(), HasSubstr("queued_events{file=\"failures\"} 0\n"));
  EXPECT_EQ(events_of("changes.jsonl").at(0)["n"], 7);
}

TEST_F(AuditLogTest, ChangesExceedTheirQueueUnlessTheDiskIsStalled) {
  open();
  host_.disk().set_hung_directory("/audit");
  write(outcome::success, 0);
  settle();
  write(outcome::success, 1, log::change_queue_bytes);
  write(outcome::success, 2);
  const rt::time_point began = host_.core().now();
  simulator_.run(host_, log_->wait_for_room(host_.core()));
  EXPECT_GE(host_.core().now() - began, std::chrono::seconds(5));
  write(outcome::success, 3);
  host_.disk().set_hung_directory("");
  settle();
  const auto changes = events_of("changes.jsonl");
  ASSERT_EQ(changes.size(), 4U);
  EXPECT_EQ(changes[2]["n"], 2);
  EXPECT_EQ(changes[3]["event"], "dropped");
}

TEST_F(AuditLogTest, AFullDiskLosesAndRepeatsNothingThatWasQueued) {
  open();
  host_.disk().faults().capacity_bytes = 1000;
  for (int n = 0; n < 50; ++n) {
    write(outcome::success, n);
    simulator_.run_for(std::chrono::milliseconds(100));
  }
  EXPECT_LT(events_of("changes.jsonl").size(), 50U);
  host_.disk().faults().capacity_bytes = 1'000'000;
  settle();
  const auto changes = events_of("changes.jsonl");
  ASSERT_EQ(changes.size(), 50U);
  for (std::size_t n = 0; n < changes.size(); ++n) EXPECT_EQ(changes[n]["n"], n);
}

TEST_F(AuditLogTest, RotatesEachKindByItselfAndKeepsTheNewestLines) {
  open({.file_max_bytes = 4096, .files_max = 3});
  write(outcome::success, -1);
  for (int n = 0; n < 100; ++n) write(outcome::denied, n, 1000);
  simulator_.run(host_, log_->close());
  std::vector<int> kept;
  for (const char* file : {"failures.jsonl.2", "failures.jsonl.1", "failures.jsonl"}) {
    for (const auto& one : events_of(file)) kept.push_back(one["n"]);
  }
  EXPECT_THAT(kept, ::testing::ElementsAre(93, 94, 95, 96, 97, 98, 99));
  EXPECT_FALSE(host_.core().files().exists("/audit/failures.jsonl.3"));
  EXPECT_EQ(events_of("changes.jsonl").size(), 1U);
}

TEST_F(AuditLogTest, BeginsANewLineAfterOneThatACrashHasCut) {
  open();
  ASSERT_TRUE(host_.core().files().write_file_atomically("/audit/changes.jsonl", as_bytes(std::string_view("{\"ti"))));
  write(outcome::success, 1);
  settle();
  EXPECT_EQ(events_of("changes.jsonl").at(1)["n"], 1);
}

TEST_F(AuditLogTest, ClosingGivesUpOnAHungDisk) {
  open();
  host_.disk().set_hung_directory("/audit");
  write(outcome::success, 1);
  simulator_.run(host_, log_->close());
  EXPECT_TRUE(log_->is_stuck());
}

}  // namespace
}  // namespace moldau::security::audit
