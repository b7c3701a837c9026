#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <zlib.h>

#include <chrono>
#include <filesystem>
#include <fstream>
#include <sstream>

#include "../../common/tests/guide.hpp"
#include "../../common/tests/random_values.hpp"
#include "../sink.hpp"
#include "../source.hpp"
#include "core/values/java_text.hpp"
#include "moldau/connect/decimal.hpp"
#include "moldau/connect/test_worker.hpp"

namespace moldau::connectors::file {
namespace {

using namespace connect;  // NOLINT(google-build-using-namespace)

class FileConnector : public testing::Test {
 protected:
  FileConnector() {
    std::string name = (std::filesystem::temp_directory_path() / "moldau-file-XXXXXX").string();
    folder_ = mkdtemp(name.data());
    properties_ = {{"topic", "lines"}, {"file", (folder_ / "app.log").string()}, {"last.line.wait.ms", "-1"}};
  }
  ~FileConnector() override { std::filesystem::remove_all(folder_); }

  void write(const std::string& name, const std::string& text, bool is_new = false) const {
    std::ofstream(folder_ / name, is_new ? std::ios::trunc : std::ios::app) << text;
  }
  void start(const properties& more = {}) {
    for (const auto& [name, text] : more) properties_[name] = text;
    task_ = std::make_unique<file_source_task>([this] { return now_; });
    const auto started = task_->start(settings(file_source::definition(), properties_), context_);
    ASSERT_TRUE(started) << started.error().message;
  }
  /// What is there now: "a|b|".
  std::string read() {
    std::string out;
    for (int quiet = 0; quiet < 3;) {
      now_ += std::chrono::seconds(1);
      const auto got = task_->poll();
      if (!got) return out + got.error().message;
      quiet = got->empty() ? quiet + 1 : 0;
      for (const record& one : *got) {
        worker_.store(one.source_partition, one.source_offset);
        if (one.topic.empty()) continue;
        values::append_java_text(out, one.value);
        out += "|";
      }
    }
    return out;
  }
  /// The first batch after the checkpoints.
  std::vector<record> first_lines() {
    EXPECT_EQ(task_->poll().value().at(0).topic, "");
    return task_->poll().value();
  }
  void compress(const std::string& name, const std::string& text) const {
    gzFile stream = gzopen((folder_ / name).c_str(), "wb");
    gzwrite(stream, text.data(), static_cast<unsigned>(text.size()));
    gzclose(stream);
  }
  /// Until deleted files are given up.
  std::string read_for_a_while() {
    std::string out;
    for (int i = 0; i < 5; ++i) out += read();
    return out;
  }
  void rename(const char* from, const char* to) const { std::filesystem::rename(folder_ / from, folder_ / to); }
  void set_age(const char* name, int seconds) const {
    std::filesystem::last_write_time(folder_ / name,
                                     std::filesystem::file_time_type::clock::now() - std::chrono::seconds(seconds));
  }
  void use_pattern(const char* pattern) {
    properties_.erase("file");
    properties_["files"] = (folder_ / pattern).string();
  }
  [[nodiscard]] int open_files() const {
    int count = 0;
    for (const auto& entry : std::filesystem::directory_iterator("/proc/self/fd")) {
      std::error_code closed;
      if (std::filesystem::read_symlink(entry, closed).string().starts_with(folder_.string() + "/")) ++count;
    }
    return count;
  }

  log_set::time_point now_;
  std::filesystem::path folder_;
  properties properties_;
  test_worker worker_;
  source_context context_{worker_.host()};
  std::unique_ptr<file_source_task> task_;
};

TEST_F(FileConnector, AStackTraceStaysInOneRecordWhereverItsWriterPausesOrTheTaskRestarts) {
  const std::string log = "orphan\n2024 ERROR\r\n\tat a\r\n\nCaused by: 2024\n2024 INFO\n2025 last\n";
  for (std::size_t cut = 0; cut <= log.size(); ++cut) {
    worker_.stored.clear();
    write("app.log", log.substr(0, cut), true);
    start({{"multiline.start", "[0-9]{4} "}});
    const std::string before = read();
    write("app.log", log.substr(cut));
    start();
    EXPECT_EQ(before + read(), "orphan|2024 ERROR\n\tat a\n\nCaused by: 2024|2024 INFO|") << cut;
  }
}

TEST_F(FileConnector, TheLastLogEntryIsSentAfterTheWaitOrARotation) {
  write("app.log", "1 a\n b\n");
  start({{"multiline.start", "[0-9]"}, {"last.line.wait.ms", "10000"}});
  EXPECT_EQ(read(), "");
  EXPECT_EQ(read_for_a_while(), "1 a\n b|");
  write("app.log", "2 c\n d\n");
  start({{"last.line.wait.ms", "-1"}});
  EXPECT_EQ(read_for_a_while(), "");
  rename("app.log", "app.log.1");
  EXPECT_EQ(read_for_a_while(), "2 c\n d|");
}

TEST_F(FileConnector, AStartPatternThatMatchesNothingGetsAWarningButABannerDoesNot) {
  const auto has_warning = testing::Contains(testing::HasSubstr("no line has begun"));
  write("app.log", "a\nbanner\n1 a\n b\n");
  start({{"multiline.start", "[0-9]"}, {"last.line.wait.ms", "10000"}});
  EXPECT_EQ(read_for_a_while(), "a\nbanner|1 a\n b|");
  EXPECT_THAT(worker_.lines, testing::Not(has_warning));
  write("app.log", "[2] a\n[3] b\n");
  start();
  EXPECT_EQ(read_for_a_while(), "[2] a\n[3] b|");
  EXPECT_THAT(worker_.lines, has_warning);
}

TEST_F(FileConnector, ALogEntryAboveTheLimitComesInPartsWithAWarning) {
  const std::string line(line_joiner::entry_bytes_max / 2 - 1, 'x');
  write("app.log", line + "\n" + line + "\n" + line + "\n1\n");
  start({{"multiline.start", "[0-9]"}});
  EXPECT_TRUE(read() == line + "\n" + line + "|" + line + "|");
  EXPECT_THAT(worker_.lines, testing::Contains(testing::HasSubstr("check that multiline.start")));
}

TEST_F(FileConnector, RecordsCarryThePathOfTheirLogOnRequest) {
  write("app.log", "one\n");
  use_pattern("*.log");
  const value path((folder_ / "app.log").string());
  start({{"filename.as", "key"}});
  EXPECT_EQ(first_lines().at(0).key, path);
  start({{"filename.as", "header"}});
  const record with_header = first_lines().at(0);
  EXPECT_TRUE(with_header.key.is_null());
  EXPECT_THAT(with_header.headers, testing::ElementsAre(header{"filename", schema::string(), path}));
}

TEST_F(FileConnector, AMissingFolderStallsButAnEmptyOneDoesNot) {
  use_pattern("logs/*.log");
  start();
  EXPECT_THAT(read(), testing::HasSubstr("logs/*.log (its folder doesn't exist)"));
  EXPECT_TRUE(task_->poll().error().retriable());
  std::filesystem::create_directory(folder_ / "logs");
  EXPECT_EQ(read(), "");
  write("logs/a.log", "one\n");
  EXPECT_EQ(read(), "one|");
  std::filesystem::remove(folder_ / "logs/a.log");
  EXPECT_EQ(read_for_a_while(), "");
  start();
  EXPECT_EQ(read(), "");
}

TEST_F(FileConnector, LinesEndAsInKafkasConnectorAndTheLastOneWaitsForItsEnd) {
  write("app.log",
        "\xef\xbb\xbf"
        "one\r\ntwo\rthree\n\nfi");
  start();
  EXPECT_EQ(read(), "one|two|three||");
  write("app.log", "ve\n");
  EXPECT_EQ(read(), "five|");
  EXPECT_EQ(worker_.stored.at(0).first, value::map({{"filename", properties_["file"]}}));
  EXPECT_EQ(worker_.stored.at(0).second["position"].integer(), 24);
  start();
  EXPECT_EQ(read(), "");
}

TEST_F(FileConnector, AMissingFileIsWaitedForAndALastLineWithoutItsEndComesInTheEnd) {
  start({{"last.line.wait.ms", "0"}});
  EXPECT_EQ(read(), "");
  write("app.log", "one\ntwo");
  EXPECT_EQ(read(), "one|two|");
}

TEST_F(FileConnector, AnOffsetOfTheLastReleaseResumesInItsRotatedFileAndSkipsOlderOnes) {
  write("app.log.3", "read long ago\n");
  write("app.log.2", "a\nb\nc\n");
  write("app.log.1", "d\n");
  write("app.log", "e\n");
  set_age("app.log.3", 30);
  set_age("app.log.2", 20);
  set_age("app.log.1", 10);
  // The hash is FNV-1a of "a\nb\n".
  worker_.store(value::map({{"filename", properties_["file"]}}),
                value::map({{"position", std::int64_t{4}},
                            {"inode", status_of((folder_ / "app.log.2").string())->inode},
                            {"start", std::int64_t{8713734661827109198}}}));
  start();
  EXPECT_EQ(read(), "c|d|e|");
  start();
  EXPECT_EQ(read(), "");
}

TEST_F(FileConnector, APositionFromJavaOrEditedByAUserIsHonoured) {
  write("app.log.1", "old\n");
  write("app.log", "a\nb\nc\n");
  const value partition = value::map({{"filename", properties_["file"]}});
  worker_.store(partition, value::map({{"position", std::int64_t{4}}}));
  start();
  EXPECT_EQ(read(), "c|");
  const value stored = context_.stored_offset(partition);
  std::vector<value::entry> edited = {{"position", std::int64_t{2}}};
  for (std::size_t i = 1; i < stored.map_size(); ++i) edited.emplace_back(stored.map_key(i), stored.map_value(i));
  worker_.store(partition, value::map(edited));
  start();
  EXPECT_EQ(read(), "b|c|");
}

TEST_F(FileConnector, FilesWithSimilarNamesAreLogsOfTheirOwn) {
  for (const char* name : {"app.log", "app.log.err", "app-2.log", "app-20240131.log"})
    write(name, name + std::string("\n"));
  start();
  write("app.1.log", "unrelated\n");
  EXPECT_EQ(read(), "app.log|");
  // The order of different logs depends on their times.
  for (int age = 4; const char* name : {"app-2.log", "app-20240131.log", "app.1.log", "app.log.err"})
    set_age(name, age--);
  use_pattern("*");
  start();
  EXPECT_EQ(read(), "app-2.log|app-20240131.log|unrelated|app.log.err|");
}

TEST_F(FileConnector, StartAtTheEndAppliesToTheFirstStartOnlyAndKeepsALineWhole) {
  write("a.log", "old\nbeing wri");
  use_pattern("*.log");
  start({{"start", "end"}});
  EXPECT_EQ(read(), "");
  write("a.log", "tten\n");
  write("b.log", "new\n");
  start();
  EXPECT_EQ(read(), "being written|new|");
}

TEST_F(FileConnector, ALogIsFollowedToAnyNameAndIntoAnotherFolder) {
  write("app.log", "a\n");
  start();
  EXPECT_EQ(read(), "a|");
  rename("app.log", "previous");
  write("previous", "b\n");
  write("app.log", "c\n");
  start();
  EXPECT_EQ(read(), "b|c|");
  std::filesystem::create_directory(folder_ / "old");
  rename("app.log", "old/app.log");
  EXPECT_EQ(read(), "");
  write("old/app.log", "d\n");
  EXPECT_EQ(read(), "d|");
}

/// The parameter is the age of "day0.log", which decides whether it is among the files that are opened first.
class ManyFiles : public FileConnector, public testing::WithParamInterface<int> {
 protected:
  void SetUp() override {
    for (int i = 0; i < 250; ++i) write("day" + std::to_string(i) + ".log", "line\n");
    set_age("day0.log", GetParam());
    use_pattern("*.log");
    start();
    now_ += std::chrono::seconds(1);
    std::size_t lines = 0;
    for (int i = 0; i < 251; ++i) lines += std::ranges::count(task_->poll().value(), "lines", &record::topic);
    EXPECT_EQ(lines, 250U);
    EXPECT_LE(open_files(), 200);
  }
};
INSTANTIATE_TEST_SUITE_P(Ages, ManyFiles, testing::Values(-600, 600));

TEST_P(ManyFiles, DeletedFilesAreReadToTheirEndAndClosed) {
  for (int i = 1; i < 250; ++i) std::filesystem::remove(folder_ / ("day" + std::to_string(i) + ".log"));
  write("day0.log", "last");
  EXPECT_EQ(read(), "");
  std::filesystem::remove(folder_ / "day0.log");
  EXPECT_EQ(read() + read() + read() + read(), "last|");
  EXPECT_EQ(open_files(), 0);
}

TEST_P(ManyFiles, AFileThatGrowsStaysOpenInsteadOfAQuietOne) {
  write("day0.log", "more\n");
  EXPECT_EQ(read(), "more|");
  EXPECT_LE(open_files(), 200);
  write("day0.log", "last\n");
  std::filesystem::remove(folder_ / "day0.log");
  EXPECT_EQ(read(), "last|");
}

TEST_F(FileConnector, ACopyIsNotReadAgainWhenLinesCameBetweenCopyingAndTruncating) {
  const std::string first(300, '=');
  write("app.log", first + "\n");
  start();
  std::filesystem::copy_file(folder_ / "app.log", folder_ / "app.log.1");
  set_age("app.log.1", 1);
  write("app.log", "between\n");
  EXPECT_EQ(read(), first + "|between|");
  // A writer without O_APPEND leaves a hole.
  write("app.log", std::string(309, '\0') + "after\n", true);
  EXPECT_EQ(read(), "after|");
}

TEST_F(FileConnector, ALateLineEndMakesNoEmptyLineAndLongLinesSplitBetweenCharacters) {
  start({{"last.line.wait.ms", "0"}, {"line.max.bytes", "1024"}});
  std::string got;
  for (const char* part : {"a", "\r", "\nb\r", "\nc\xc3", "\xa4\n"}) {
    write("app.log", part);
    got += read();
  }
  EXPECT_EQ(got, "a|b|c|\u00e4|");
  write("app.log", std::string(1023, 'x') + "\u00e4y\n" + std::string(1024, 'z') + "\n");
  EXPECT_EQ(read(), std::string(1023, 'x') + "|\u00e4y|" + std::string(1024, 'z') + "|");
}

TEST_F(FileConnector, InputThatCannotBeReadFailsTheTaskAfterTheLinesBeforeIt) {
  write("app.log",
        "good\nb\xe4"
        "d\n");
  start({{"encoding.errors", "fail"}});
  EXPECT_THAT(read(), testing::MatchesRegex("good\\|.*app.log before byte 9: a line isn't valid in the encoding.*"));
  properties_["file"] = folder_.string();
  EXPECT_FALSE(file_source_task().start(settings(file_source::definition(), properties_), context_));
  for (const char* encoding : {"UCS-2", "IBM037"}) EXPECT_FALSE(line_splitter::open(encoding)) << encoding;
}

TEST_F(FileConnector, TheSinkDoesNotJoinARecordToALineThatACrashLeftUnfinished) {
  write("app.log", "one\ntw");
  sink_context context(worker_.host());
  file_sink_task sink;
  ASSERT_TRUE(sink.start(settings(file_sink::definition(), properties_), context));
  ASSERT_TRUE(sink.put(std::vector<record>{{.value = "two"}}));
  start();
  EXPECT_EQ(read(), "one|tw|two|");
}

TEST_F(FileConnector, AFileThatWasCutBeginsAnew) {
  write("app.log", "a long first line\n");
  start();
  EXPECT_EQ(read(), "a long first line|");
  write("app.log", "new\n", true);
  EXPECT_EQ(read(), "new|");
  // During a restart the first bytes tell it, although the file is longer now.
  write("app.log", "entirely other text\n", true);
  start();
  EXPECT_EQ(read(), "entirely other text|");
}

TEST_F(FileConnector, PatternsReadEveryMatchingFileOnce) {
  write("a.log", "a\n");
  write("a.log.1", "old\n");
  write("b.log", "b\n");
  properties_.erase("file");
  start({{"files", (folder_ / "*.log*").string()}});
  EXPECT_EQ(read(), "old|a|b|");
  rename("a.log.1", "a.log.2");
  rename("a.log", "a.log.1");
  EXPECT_EQ(read(), "");
}

TEST_F(FileConnector, OtherEncodingsBecomeUtf8) {
  write("app.log", "caf\xe9\n");
  start({{"encoding", "ISO-8859-1"}});
  EXPECT_EQ(read(), "caf\xc3\xa9|");
  write("wide.log", std::string("\xff\xfe"
                                "a\0\xe4\0\r\0\n\0\x0a\x01\n\0",
                                14));
  start({{"file", (folder_ / "wide.log").string()}, {"encoding", "UTF-8"}});
  EXPECT_EQ(read(), "a\xc3\xa4|\xc4\x8a|");
  write("broken.log", "caf\xe9!\n");
  start({{"file", (folder_ / "broken.log").string()}});
  EXPECT_EQ(read(), "caf\xef\xbf\xbd!|");
}

TEST_F(FileConnector, ALineOfFiveMegabytesComesInOnePiece) {
  write("app.log", std::string(5'000'000, 'x') + "\nnext\n");
  start();
  const auto got = first_lines();
  ASSERT_EQ(got.size(), 2U);
  EXPECT_EQ(got.at(0).value.text().size(), 5'000'000U);
}

TEST_F(FileConnector, JsonLinesBecomeDocumentsAndAWrongOneIsNamed) {
  write("app.log", "{\"a\": 1, \"b\": [true, null, 1.5, \"x\"], \"a\": 2}\r\n\nServer starts\n{}\n");
  start({{"format", "json"}, {"json.errors", "skip"}});
  EXPECT_EQ(read(), "{a=2, b=[true, null, 1.5, x]}|{}|");
  ASSERT_EQ(worker_.lines.size(), 1U);
  EXPECT_NE(worker_.lines[0].find("app.log before byte"), std::string::npos) << worker_.lines[0];
  worker_.stored.clear();
  start({{"json.errors", "fail"}});
  EXPECT_THAT(read(), testing::HasSubstr("can't be read as JSON"));
}

TEST_F(FileConnector, OffsetsSetByHandMustBePositions) {
  file_source connector;
  const settings with(file_source::definition(), properties_);
  const value partition = value::map({{"filename", "x"}});
  const auto check = [&](const value& offset) {
    const std::pair<value, value> one{partition, offset};
    return connector.alter_offsets(with, std::span(&one, 1)).has_value();
  };
  EXPECT_TRUE(check(value::map({{"position", std::int64_t{7}}})));
  EXPECT_TRUE(check(value()));
  EXPECT_FALSE(check(value::map({{"position", std::int64_t{-1}}})));
  EXPECT_FALSE(check(value::map({{"position", "7"}})));
}

TEST_F(FileConnector, AllMistakesAreReportedAtOnce) {
  const auto checked =
      validate(file_source::definition(), {{"batch.size", "0"}, {"encoding", "UTF-9"}, {"format", "xml"}});
  int mistakes = 0;
  for (const config_value& one : checked) mistakes += one.errors.empty() ? 0 : 1;
  EXPECT_EQ(mistakes, 4) << "the topic is missing too";
  EXPECT_EQ(file_source::check(settings({}, {{"file", "a"}, {"files", "b"}})).size(), 1U);
}

TEST_F(FileConnector, AStartPatternThatLostItsBackslashesIsRefused) {
  const auto count_mistakes = [](const char* pattern) {
    return file_source::check(settings(file_source::definition(), {{"file", "a"}, {"multiline.start", pattern}}))
        .size();
  };
  EXPECT_EQ(count_mistakes("^d{4}-"), 1U);
  EXPECT_EQ(count_mistakes(R"(^\d{4}-)"), 0U);
}

TEST_F(FileConnector, TheSinkWritesValuesAsJavaPrintsThemAndFollowsARename) {
  const schema type = schema::structure("s").field("id", schema::int32()).field("gone", schema::string().optional());
  sink_context context(worker_.host());
  file_sink_task sink;
  ASSERT_TRUE(sink.start(settings(file_sink::definition(), properties_), context));
  const std::vector<record> records = {{.value = "text"},
                                       {.value = value::structure(type, {7, value()})},
                                       {.value = value::map({{"a", 1.0e10}, {"b", value()}})},
                                       {.value = value()}};
  ASSERT_TRUE(sink.put(records));
  std::filesystem::rename(folder_ / "app.log", folder_ / "app.log.1");
  ASSERT_TRUE(sink.put(std::span(records).first(1)));
  ASSERT_TRUE(sink.pre_commit({}));
  const auto content = [&](const char* name) {
    std::ostringstream out;
    out << std::ifstream(folder_ / name).rdbuf();
    return out.str();
  };
  EXPECT_EQ(content("app.log.1"), "text\nStruct{id=7}\n{a=1.0E10, b=null}\nnull\n");
  EXPECT_EQ(content("app.log"), "text\n");
}

TEST_F(FileConnector, TheGuidesExampleCopiesLogsIntoAFile) {
  write("a.log", "one\ntwo\n");
  properties_ = test_support::guide_example("files.md", "logs-source.properties");
  const std::string pattern = properties_.at("files");
  start({{"files", (folder_ / pattern.substr(pattern.rfind('/') + 1)).string()}});
  const auto lines = first_lines();
  properties to = test_support::guide_example("files.md", "logs-sink.properties");
  to["file"] = (folder_ / "copy.txt").string();
  sink_context context(worker_.host());
  file_sink_task sink;
  ASSERT_TRUE(sink.start(settings(file_sink::definition(), to), context));
  ASSERT_TRUE(sink.put(lines));
  std::ostringstream out;
  out << std::ifstream(to["file"]).rdbuf();
  EXPECT_EQ(out.str(), "one\ntwo\n");
}

TEST_F(FileConnector, TheGuidesCsvExampleResumesAfterAnyRowWithEachFilesOwnHeader) {
  write("a.csv", "\xef\xbb\xbfOrders;\r\n;\r\nid;note\r\n1;\"two\r\nlines\"\r\n2;1,5\r\n");
  write("b.csv", "note,id\nx,3\n\"" + std::string(200'000, '\n') + "\",4\n");
  properties_ = test_support::guide_example("files.md", "orders-csv.properties");
  std::vector<std::string> rows;
  for (int restart = 0; restart < 5; ++restart) {
    start({{"files", (folder_ / "*.csv").string()}, {"batch.size", "1"}});
    const std::size_t had = rows.size();
    for (int poll = 0; poll < 3 && rows.size() == had; ++poll) {
      const std::vector<record> records = task_->poll().value();
      for (const record& one : records) {
        worker_.store(one.source_partition, one.source_offset);
        if (one.topic.empty()) continue;
        EXPECT_EQ(one.value_schema, one.value.type());
        rows.push_back(std::string(one.value["id"].text()) + "=" + std::string(one.value["note"].text()));
      }
    }
  }
  EXPECT_EQ(rows, (std::vector<std::string>{"1=two\r\nlines", "2=1,5", "3=x", "4=" + std::string(200'000, '\n')}));
}

TEST_F(FileConnector, ACsvFileThatGrowsOrIsReplacedKeepsItsRowsWhole) {
  start({{"format", "csv"}});
  write("app.log", "id,note\n1,\"a\n");
  EXPECT_EQ(read(), "");
  write("app.log", "b\"\n");
  EXPECT_EQ(read(), "Struct{id=1,note=a\nb}|");
  write("app.log", "name;city\nAda;London\nBob;Paris\n", true);
  EXPECT_EQ(read(), "Struct{name=Ada,city=London}|Struct{name=Bob,city=Paris}|");
}

TEST_F(FileConnector, AFileThatChangesOnlyInItsMiddleIsReadAgain) {
  const std::string filler = std::string(2000, '.') + "\n";
  int age = 100;
  // In place, so that the file is never shorter than the position.
  const auto export_with = [&](const std::string& middle, const std::string& more = "") {
    std::fstream(folder_ / "app.log", std::ios::in | std::ios::out) << filler << middle << "\n" << filler << more;
    set_age("app.log", --age);
  };
  const auto read_without_filler = [&] {
    std::string out = read();
    std::erase(out, '.');
    return out;
  };
  write("app.log", "");
  export_with("1");
  start();
  EXPECT_EQ(read_without_filler(), "|1||");
  export_with("2");
  EXPECT_EQ(read_without_filler(), "|2||");
  export_with("3", "a\n");
  start();
  EXPECT_EQ(read_without_filler(), "|3||a|");
  export_with("3", "a\nb\n");
  EXPECT_EQ(read_without_filler(), "b|");
  export_with("3");
  start();
  EXPECT_EQ(read(), "");
}

TEST_F(FileConnector, AHalfWrittenJsonLineWaitsForItsRest) {
  start({{"format", "json"}, {"last.line.wait.ms", "0"}});
  std::string got;
  for (const char* part : {"{\"a\": 1}\n{\"a\"", ": 2}", "\n1", "2\n"}) {
    write("app.log", part);
    got += read();
  }
  EXPECT_EQ(got, "{a=1}|{a=2}|12|");
  EXPECT_THAT(worker_.lines, testing::Contains(testing::HasSubstr("waiting for the rest of the line after byte 9")));
}

TEST_F(FileConnector, AHalfWrittenLineOfAFinishedFileIsReportedAndSkipped) {
  const std::tuple<std::string, std::string, std::string, std::string> cases[] = {
      {"json", "{\"a\":1}\n", "{\"a\":", "{a=1}|"},
      {"csv", "a,b\n1,2\n", "3", "Struct{a=1,b=2}|"},
      {"csv", "a,b\n1,2\n", "3,\"two\nlines\nand", "Struct{a=1,b=2}|"},
      {"csv", "a,b\n1,2\n", "\xc3", "Struct{a=1,b=2}|"}};
  int count = 0;
  for (const auto& [format, whole, half, records] : cases) {
    for (const bool is_compressed : {false, true}) {
      const std::string name = "log" + std::string(static_cast<std::size_t>(++count), 'x');
      write(name, whole + half);
      start({{"file", (folder_ / name).string()}, {"format", format}, {"last.line.wait.ms", "0"}});
      EXPECT_EQ(read(), records);
      worker_.lines.clear();
      if (is_compressed) compress(name + ".1.gz", whole + half);
      std::filesystem::remove(folder_ / name);
      const std::string got = read_for_a_while();
      write(name, whole);
      EXPECT_EQ(got + read(), records) << half << is_compressed;
      EXPECT_THAT(worker_.lines, testing::Contains(testing::HasSubstr("may have cut it"))) << half << is_compressed;
    }
  }
}

TEST_F(FileConnector, AJsonLineThatARotationCutsInTwoIsReportedAndSkipped) {
  write("app.log", "{\"a\":1}\n{\"a\":");
  start({{"format", "json"}});
  EXPECT_EQ(read(), "{a=1}|");
  std::filesystem::copy_file(folder_ / "app.log", folder_ / "app.log.1");
  write("app.log", "2}\n{\"a\":3}\n", true);
  EXPECT_EQ(read(), "{a=3}|");
  EXPECT_THAT(worker_.lines, testing::Contains(testing::HasSubstr("may have cut it")));
  write("app.log", "4}\n");
  EXPECT_THAT(read(), testing::HasSubstr("json.errors=skip"));
}

TEST_F(FileConnector, ARotatedFilesOpenRowIsSentAgainAfterARestart) {
  write("app.log", "id,v\n1,a\n2,b");
  start({{"format", "csv"}, {"last.line.wait.ms", "0"}});
  EXPECT_EQ(read(), "Struct{id=1,v=a}|Struct{id=2,v=b}|");
  rename("app.log", "app.log.1");
  write("app.log", "id,v\n3,c\n");
  EXPECT_EQ(read(), "Struct{id=3,v=c}|");
  write("app.log.1", "b\n");
  start();
  EXPECT_EQ(read(), "Struct{id=2,v=bb}|");
}

TEST_F(FileConnector, ACopyWithADeletedFilesInodeContinuesFromTheFurthestPosition) {
  write("app.log.1", "header\na\nb\n");
  const std::int64_t inode = status_of(folder_ / "app.log.1").value().inode;
  const auto after = [](std::string_view text, std::int64_t of_inode) {
    file_position out{.inode = of_inode, .modified_ms = 1, .created_ms = 1};
    out.move_to(std::ssize(text), text, text);
    return out;
  };
  const file_position deleted = after("header\n", inode);
  worker_.store(value::map({{"filename", properties_["file"]}}),
                offset_maker(other_positions::of({&deleted, 1})).make(after("header\na\n", -1)));
  start();
  EXPECT_EQ(read(), "b|");
}

TEST_F(FileConnector, ARotatedCsvLogsFirstRowIsNotTakenForItsHeader) {
  write("app.log", "name,city\nada,oslo\n");
  start({{"format", "csv"}});
  EXPECT_EQ(read(), "Struct{name=ada,city=oslo}|");
  std::filesystem::copy_file(folder_ / "app.log", folder_ / "app.log.1");
  write("app.log", "bob,paris\ncy,rome\n", true);
  EXPECT_THAT(read(), testing::HasSubstr("set csv.header=false and csv.columns=name,city"));
  start();
  EXPECT_THAT(read(), testing::HasSubstr("none of the names in the previous file's header"));
  start({{"csv.header", "false"}, {"csv.columns", "name,city"}});
  EXPECT_EQ(read(), "Struct{name=bob,city=paris}|Struct{name=cy,city=rome}|");
}

TEST_F(FileConnector, ACopyOfADeletedFileIsNotReadAgain) {
  write("app.log", "one\n");
  start();
  EXPECT_EQ(read(), "one|");
  // As logrotate's renamecopy does.
  rename("app.log", "app.log.tmp");
  std::filesystem::copy_file(folder_ / "app.log.tmp", folder_ / "app.log.1");
  EXPECT_EQ(read(), "");
  std::filesystem::remove(folder_ / "app.log.tmp");
  write("app.log", "two\n");
  EXPECT_EQ(read_for_a_while(), "two|");
  // The program writes once more after the compression.
  compress("app.log.2.gz", "two\n");
  set_age("app.log.2.gz", 60);
  write("app.log", "late\n");
  std::filesystem::remove(folder_ / "app.log");
  EXPECT_EQ(read_for_a_while(), "late|");
}

TEST_F(FileConnector, RotatedFilesWithAnAddedExtensionAreRead) {
  write("app.log", "one\n");
  start();
  EXPECT_EQ(read(), "one|");
  rename("app.log", "app.log.2.old");
  write("app.log.1.old", "two\n");
  write("app.log", "three\n");
  start();
  EXPECT_EQ(read(), "two|three|");
}

TEST_F(FileConnector, AFileThatKeepsItsSizeAndTimeIsCheckedAfterARestart) {
  const auto time = std::filesystem::file_time_type::clock::now() - std::chrono::hours(1);
  const std::string edge = std::string(2000, 'x') + "\n";
  for (const std::string middle : {"a\n", "b\n"}) {
    write("app.log", edge + middle + edge, true);
    std::filesystem::last_write_time(folder_ / "app.log", time);
    start();
    EXPECT_THAT(read(), testing::HasSubstr("|" + middle.substr(0, 1) + "|"));
  }
}

TEST_F(FileConnector, ACsvFileThatPausesInsideQuotesWaitsForTheirEnd) {
  int files = 0;
  for (const char* errors : {"fail", "skip"}) {
    for (const std::string before : {"", "0,x\n"}) {
      const std::string cell = "\"a\n\nb \"\"c\"\"\r\nd";
      for (std::size_t cut = 1; cut <= cell.size(); ++cut) {
        // After the first of two quotes, the row looks complete.
        if (std::ranges::count(cell.substr(0, cut), '"') % 2 == 0) continue;
        const std::string name = std::to_string(++files) + ".csv";
        write(name, "id,note\n" + before + "1," + cell.substr(0, cut));
        start({{"file", (folder_ / name).string()},
               {"format", "csv"},
               {"csv.errors", errors},
               {"last.line.wait.ms", "0"}});
        std::string got = read();
        write(name, cell.substr(cut) + "\"\n2,y\n");
        got += read();
        EXPECT_EQ(got, std::string(before.empty() ? "" : "Struct{id=0,note=x}|") +
                           "Struct{id=1,note=a\n\nb \"c\"\r\nd}|Struct{id=2,note=y}|")
            << errors << cut;
      }
    }
  }
}

TEST_F(FileConnector, AStrayQuoteIsReportedAndHoldsNoRowsBackIfItMayBeSkipped) {
  write("app.log", "id,note\n0,w\n1,\"x\n2,y\n");
  start({{"format", "csv"}, {"last.line.wait.ms", "0"}});
  EXPECT_EQ(read(), "Struct{id=0,note=w}|");
  EXPECT_THAT(worker_.lines, testing::Contains(testing::HasSubstr("has a quote that isn't closed")));
  start({{"csv.errors", "skip"}});
  EXPECT_EQ(read(), "Struct{id=2,note=y}|");
}

TEST_F(FileConnector, ACsvFileThatPausesAfterAnyByteEndsWithItsWholeRows) {
  const std::string content = "id,note\r\n1,Ada\r\n2,\"two\nlines\"\r\n3,J\u00f6\r\n";
  for (std::size_t cut = 1; cut < content.size(); ++cut) {
    const std::string name = std::to_string(cut) + ".csv";
    write(name, content.substr(0, cut));
    start({{"file", (folder_ / name).string()}, {"format", "csv"}, {"last.line.wait.ms", "0"}});
    std::string got = read();
    write(name, content.substr(cut));
    if (cut % 2 == 0) start();
    got += read();
    // A row that looked complete may precede its whole form.
    EXPECT_THAT(got, testing::MatchesRegex("(Struct\\{id=1,note=A?d?\\}\\|)?Struct\\{id=1,note=Ada\\}\\|"
                                           "(Struct\\{id=2,note=\\}\\|)?Struct\\{id=2,note=two\nlines\\}\\|"
                                           "(Struct\\{id=3,note=J?\\}\\|)?Struct\\{id=3,note=J\u00f6\\}\\|"))
        << cut;
  }
}

TEST_F(FileConnector, ABadCsvRowOrEncodingStopsTheTaskUnlessItMayBeSkipped) {
  write("app.log", "id,name\n1,Ada\n2\n3,J\xf6rg\n");
  start({{"format", "csv"}});
  EXPECT_THAT(read(), testing::AllOf(testing::StartsWith("Struct{id=1,name=Ada}|"),
                                     testing::HasSubstr("app.log before byte 16: the row (2) has 1 cell")));
  start({{"csv.errors", "skip"}});
  EXPECT_THAT(read(), testing::HasSubstr("isn't valid in the encoding"));
  start({{"encoding", "windows-1252"}});
  EXPECT_EQ(read(), "Struct{id=3,name=Jörg}|");

  properties_["format"] = "lines";
  EXPECT_EQ(file_source::check(settings(file_source::definition(), properties_)).at(0).message,
            "The csv.* settings need format=csv");
}

TEST_F(FileConnector, TheSinkWritesGeneratedValuesOrRefusesThem) {
  test_support::for_each_seed([&](test_support::random_values& random) {
    std::vector<record> records;
    for (std::int64_t i = 0; i < 40; ++i) records.push_back({.value = random.any(), .offset = i});
    for (const std::string format : {"text", "json"}) {
      write("app.log", "", true);
      worker_.reported.clear();
      sink_context context(worker_.host());
      file_sink_task sink;
      ASSERT_TRUE(sink.start({file_sink::definition(), {{"file", properties_["file"]}, {"format", format}}}, context));
      ASSERT_TRUE(sink.put(records));
      std::string expected;
      for (const record& one : records) {
        const auto is_this = [&](const auto& refused) { return refused.first.offset == one.offset; };
        if (std::ranges::any_of(worker_.reported, is_this)) continue;
        if (format == "text") values::append_java_text(expected, one.value);
        EXPECT_TRUE(format == "text" || values::append_json(expected, one.value));
        expected += '\n';
      }
      std::ostringstream written;
      written << std::ifstream(folder_ / "app.log").rdbuf();
      EXPECT_EQ(written.str(), expected);
      EXPECT_NE(expected, "");
    }
  });
}

TEST_F(FileConnector, TheSinkWritesJsonThatTextCannotBreak) {
  sink_context context(worker_.host());
  file_sink_task sink;
  ASSERT_TRUE(
      sink.start(settings(file_sink::definition(), {{"file", properties_["file"]}, {"format", "json"}}), context));
  const std::vector<record> records = {
      {.value = value::map({{"a\"}", "\n\x01"}, {"n", parse_decimal("12.50").value()}, {"d", 1.0}})},
      {.value = "\xff"}};
  ASSERT_TRUE(sink.put(records));
  EXPECT_EQ(worker_.reported.size(), 1U);
  std::ostringstream out;
  out << std::ifstream(folder_ / "app.log").rdbuf();
  EXPECT_EQ(out.str(), "{\"a\\\"}\":\"\\n\\u0001\",\"n\":12.50,\"d\":1.0}\n");
}

}  // namespace
}  // namespace moldau::connectors::file
