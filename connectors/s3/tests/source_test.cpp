#include <gmock/gmock.h>

#include "../aiven_config.hpp"
#include "../text_formats.hpp"
#include "drivers.hpp"

namespace moldau::connectors::s3::testing {
namespace {

using ::testing::Contains;
using ::testing::ElementsAre;
using ::testing::HasSubstr;

std::string gzip_of(std::string_view text) {
  const auto encoder = make_bytes_format("", false, false, 6)->open({}).value();
  std::string out;
  EXPECT_TRUE(encoder->add({}, text, out) && encoder->finish(out));
  return out;
}

source_options generic(const std::string& format, connect::properties more = {}) {
  more.insert({{"format.class", format}, {"mode", "GENERIC"}, {"topics.dir", ""}});
  if (!more.contains("topic.regex.list")) more["topic"] = "t";
  return options_of<confluent_source_keys>(more);
}

struct saved_file {
  const char* format;
  std::string bytes;
  std::vector<std::string> values;
};

TEST(S3Source, ReadsFilesAsPeopleSaveThemAndResumesAfterEveryRecord) {
  using namespace std::string_literals;
  const saved_file files[] = {
      {"StringFormat", "\xef\xbb\xbfone\r\n\r\nlast", {R"("one")", R"("")", R"("last")"}},
      {"StringFormat", "\xff\xfe\xe4\0\n\0b\0\n\0"s, {R"("ä")", R"("b")"}},
      {"JsonFormat", "{\"a\":1}\n\n[2]\n\"x\"\n", {R"({"a":1})", "[2]", R"("x")"}},
      {"JsonFormat", "\xef\xbb\xbf [\n {\"a\": \"]\\\"\"},\n 2, [3]\n]\n", {R"({"a":"]\""})", "2", "[3]"}},
      {"JsonFormat", "{\n \"a\": 1\n}\n{\n \"a\": 2\n}", {R"({"a":1})", R"({"a":2})"}},
      {"JsonFormat", R"({"a":"}\""}{"a":{}} {"a":3})", {R"({"a":"}\""})", R"({"a":{}})", R"({"a":3})"}},
      {"JsonFormat", "[]", {}},
      {"CsvFormat", "id;name\r\n1;\"A\nB\"\r\n2;C\r\n", {R"({"id":"1","name":"A\nB"})", R"({"id":"2","name":"C"})"}},
      {"CsvFormat", "", {}},
      {"ByteArrayFormat", "\xff\n\nb\n", {R"("/w==")", R"("")", R"("Yg==")"}}};
  for (const saved_file& file : files) {
    for (const bool is_compressed : {false, true}) {
      SCOPED_TRACE(file.bytes + (is_compressed ? " in gzip" : ""));
      fake_bucket bucket;
      // Two gzip members, cut anywhere.
      const std::size_t half = file.bytes.size() / 2;
      if (is_compressed)
        bucket.objects["f.gz"] = gzip_of(file.bytes.substr(0, half)) + gzip_of(file.bytes.substr(half));
      if (!is_compressed) bucket.objects["f"] = file.bytes;
      source_options options = generic(file.format, {{"record.batch.max.size", "1"}});
      options.range_bytes = 7;
      source_driver source(bucket, options);
      for (int i = 0; i < 5; ++i) {
        const auto polled = source.poll();
        ASSERT_TRUE(polled) << polled.error().message;
        source.restart();
      }
      EXPECT_EQ(source.values(), file.values);
    }
  }
}

TEST(S3Source, ResumesInsideALargeObjectThroughFaultsWithoutDownloadingItsStartAgain) {
  fake_bucket bucket;
  std::string text;
  for (int i = 0; i < 1000; ++i) text += std::to_string(i) + std::string(4000, ' ') + "\r\n";
  bucket.objects = {{"a", text}, {"b.gz", gzip_of(text)}};
  source_options options = generic("StringFormat", {{"record.batch.max.size", "150"}});
  options.range_bytes = 200'001;
  source_driver source(bucket, options);
  while (source.records.size() < 900) ASSERT_TRUE(source.poll());
  source.restart();
  bucket.downloaded_bytes = 0;
  ASSERT_TRUE(source.poll());
  EXPECT_LT(bucket.downloaded_bytes, 2'000'000);

  int requests = 0;
  bucket.inject = [&](std::string_view) { return ++requests % 3 == 0 ? fault::lost_response : fault::none; };
  for (int i = 0; i < 20; ++i) {
    const auto polled = source.poll();
    ASSERT_TRUE(polled || polled.error().retriable());
    if (i % 4 == 3) source.restart();
  }
  ASSERT_EQ(source.records.size(), 2000U);
  for (std::size_t i = 0; i < 2000; ++i) {
    ASSERT_EQ(source.records[i].value.text(), std::to_string(i % 1000) + std::string(4000, ' '));
  }
}

TEST(S3Source, FindsNewAndReplacedObjectsOnAnyPageAndTasksShareThem) {
  fake_bucket bucket;
  for (int i = 10; i < 30; ++i) bucket.objects["m" + std::to_string(i) + ".log"] = std::to_string(i);
  bucket.objects.insert({{"folder/", ""}, {"other.txt", "0"}, {"_moldau/c/t/0.log", "0"}});
  const auto task = [&](const char* index) {
    return generic("JsonFormat", {{"topic.regex.list", "logs:.*\\.log"},
                                  {"s3.list.max.keys", "3"},
                                  {task_count_key, "2"},
                                  {task_index_key, index}});
  };
  source_driver first(bucket, task("0"));
  source_driver second(bucket, task("1"));
  ASSERT_TRUE(first.read_all() && second.read_all());
  EXPECT_FALSE(first.records.empty() || second.records.empty());
  bucket.objects["a.log"] = "30";
  bucket.objects["m10.log"] = "31";
  ASSERT_TRUE(first.read_all() && second.read_all());
  std::vector<std::string> all = first.values();
  for (const std::string& one : second.values()) all.push_back(one);
  std::ranges::sort(all);
  ASSERT_EQ(all.size(), 22U);
  for (std::size_t i = 0; i < all.size(); ++i) EXPECT_EQ(all[i], std::to_string(10 + i));
  EXPECT_EQ(first.records[0].topic, "logs");
}

TEST(S3Source, NamesTheCauseOfABadRecordOrSkipsItWithTolerance) {
  const std::string whole = gzip_of("1\n2\n");
  const std::pair<std::string, const char*> cases[] = {{"1\n{\"a\":\n2\n", "s3://bucket/f, record 2: it isn't JSON"},
                                                       {"1\n\"\xe4\"\n2\n", "set encoding"},
                                                       {"1\n" + std::string(5000, '7') + "\n2\n", "record.max.bytes"},
                                                       {whole.substr(0, whole.size() - 3), "gzip data ends too early"},
                                                       {"[1, 2", "isn't closed"}};
  for (const auto& [bytes, message] : cases) {
    fake_bucket bucket;
    bucket.objects["f"] = bytes;
    source_driver strict(bucket, generic("JsonFormat", {{"record.max.bytes", "1024"}}));
    const auto read = strict.read_all();
    ASSERT_FALSE(read);
    EXPECT_THAT(read.error().message, HasSubstr(message));
    EXPECT_THAT(strict.values(), Contains("1"));

    source_driver tolerant(bucket, generic("JsonFormat", {{"record.max.bytes", "1024"}, {"errors.tolerance", "all"}}));
    ASSERT_TRUE(tolerant.read_all());
    tolerant.restart();
    ASSERT_TRUE(tolerant.read_all());
    EXPECT_THAT(tolerant.values(), ElementsAre("1", "2"));
    EXPECT_THAT(tolerant.worker.lines, ElementsAre(HasSubstr(message)));
  }
}

TEST(S3Source, SkipsAnArchivedObjectWithToleranceUntilItIsRestored) {
  fake_bucket bucket;
  bucket.objects = {{"a", "1"}, {"b", "2"}};
  bucket.archived.insert("a");
  const auto strict = source_driver(bucket, generic("JsonFormat")).read_all();
  ASSERT_FALSE(strict);
  EXPECT_THAT(strict.error().message, HasSubstr("errors.tolerance=all skips it"));

  source_driver source(bucket, generic("JsonFormat", {{"errors.tolerance", "all"}}));
  ASSERT_TRUE(source.read_all() && source.read_all());
  EXPECT_THAT(source.worker.lines, ElementsAre(HasSubstr("skipped until it is restored")));
  bucket.archived.clear();
  ASSERT_TRUE(source.read_all());
  EXPECT_THAT(source.values(), ElementsAre("2", "1"));
}

TEST(S3Source, RestoresAPartitionInTheOrderOfItsOffsetsAcrossPagesAndRestarts) {
  fake_bucket bucket;
  std::vector<std::string> expected;
  for (const std::string name : {"z/t+0+9", "z/t+0+10", "a/t+0+99", "a/t+0+100", "a/t+0+r001+0", "a/t+0+r1000+0"}) {
    expected.push_back(std::to_string(expected.size()));
    bucket.objects["topics/t/" + name + ".json"] = expected.back();
  }
  source_driver source(bucket,
                       options_of<confluent_source_keys>({{"format.class", "JsonFormat"}, {"s3.list.max.keys", "2"}}));
  for (int i = 0; i < 4; ++i) ASSERT_TRUE(source.poll());
  source.restart();
  ASSERT_TRUE(source.read_all() && source.read_all());
  EXPECT_EQ(source.values(), expected);
}

TEST(S3Source, GoesOnFromAivensOffsets) {
  using connect::value;
  fake_bucket bucket;
  bucket.objects = {{"in/t-0-0.gz", gzip_of("1\n2\n3\n")}, {"in/notes", "9"}};
  source_driver source(
      bucket, options_of<aiven_source_keys>({{"aws.s3.bucket.name", "bucket"},
                                             {"aws.s3.prefix", "in/"},
                                             {"topic", "t"},
                                             {"input.format", "jsonl"},
                                             {"file.name.template", "{{topic}}-{{partition}}-{{start_offset}}"}}));
  source.worker.store(value::map({{"bucket", "bucket"}, {"objectKey", "in/t-0-0.gz"}}),
                      value::map({{"recordCount", 2}}));
  ASSERT_TRUE(source.read_all());
  ASSERT_THAT(source.values(), ElementsAre("3"));
  EXPECT_EQ(source.records[0].key.text(), "in/t-0-0.gz");
}

}  // namespace
}  // namespace moldau::connectors::s3::testing
