#include "source.hpp"

#include <algorithm>
#include <filesystem>
#include <fstream>
#include <random>
#include <utility>

#include "core/schema/limits.hpp"
#include "quickstarts.hpp"

namespace moldau::connectors::datagen {
namespace {

using connect::config_type;
using connect::importance;
using connect::value;

constexpr const char* task_id_key = "task.id";
constexpr const char* generation_key = "task.generation";
constexpr const char* iteration_key = "current.iteration";
constexpr const char* seed_key = "random.seed";
constexpr std::size_t poll_records_max = 500;
constexpr std::size_t poll_bytes_max = 1U << 20U;
constexpr std::uint64_t trial_records = 10;

/// The settings that name a schema, as far as they are set.
std::vector<std::string> schema_keys(const connect::settings& with) {
  std::vector<std::string> out = {"quickstart", "schema.string", "schema.filename"};
  std::erase_if(out, [&](const std::string& key) { return connect::detail::trim(with.text(key)).empty(); });
  return out;
}

const quickstart* find_quickstart(std::string_view name) {
  const auto found = std::ranges::find_if(quickstarts(), [&](const quickstart& one) {
    return connect::detail::equals_without_case(one.name, connect::detail::trim(name));
  });
  return found == quickstarts().end() ? nullptr : &*found;
}

std::string quickstart_names() {
  std::string out;
  for (const quickstart& one : quickstarts()) out.append(out.empty() ? "" : ", ").append(one.name);
  return out;
}

result<std::string> read_schema_file(const std::string& path) {
  std::error_code failure;
  // This also refuses pipes and devices, whose reads might never end.
  const std::uintmax_t size = std::filesystem::file_size(path, failure);
  if (failure) return connect::fatal("Can't read " + path + ": " + failure.message());
  if (size > schema::schema_bytes_max) return connect::fatal(path + " is larger than 1 MiB");
  std::string text(size, '\0');
  if (!std::ifstream(path, std::ios::binary).read(text.data(), static_cast<std::streamsize>(size))) {
    return connect::fatal("Can't read " + path);
  }
  if (text.starts_with("\xff\xfe") || text.starts_with("\xfe\xff"))
    return connect::fatal(path + " is UTF-16; save it as UTF-8");
  return text;
}

result<record_generator> load_generator(const connect::settings& with, std::uint64_t first_position) {
  const std::vector<std::string> keys = schema_keys(with);
  if (keys.size() != 1) return connect::fatal("Set exactly one of quickstart, schema.string and schema.filename");
  std::string text(connect::detail::trim(with.text(keys[0])));
  if (keys[0] == "schema.filename") {
    MOLDAU_TRY_ASSIGN(text, read_schema_file(text));
  } else if (keys[0] == "quickstart") {
    const quickstart* const chosen = find_quickstart(text);
    if (chosen == nullptr)
      return connect::fatal("There is no quickstart " + text + ". Choose from " + quickstart_names());
    text = chosen->schema_text;
  }
  return record_generator::make(text, first_position);
}

result<std::optional<std::size_t>> find_key_field(const connect::settings& with, const connect::schema& shape) {
  std::string_view name = connect::detail::trim(with.text("schema.keyfield"));
  if (const quickstart* const chosen = find_quickstart(with.text("quickstart")); chosen != nullptr && name.empty()) {
    name = chosen->key_field;
  }
  if (name.empty()) return std::nullopt;
  const std::optional<std::size_t> index = shape.index_of(name);
  if (!index) return connect::fatal("The schema has no field " + std::string(name));
  return index;
}

}  // namespace

connect::config_definition datagen_source::definition() {
  return {{.name = "kafka.topic",
           .is_required = true,
           .importance = importance::high,
           .doc = "The topic to write to",
           .check = [](std::string_view text) { return connect::detail::trim(text).empty() ? "Name a topic" : ""; }},
          {.name = "quickstart", .importance = importance::high, .doc = "A built-in schema: " + quickstart_names()},
          {.name = "schema.string", .doc = "An Avro record's schema, with arg.properties for its values"},
          {.name = "schema.filename", .doc = "A file with such a schema, on every worker"},
          {.name = "schema.keyfield", .doc = "The field that is also the key. Default: the quickstart's, or no key"},
          {.name = "max.interval",
           .type = config_type::int64,
           .default_value = "500",
           .importance = importance::high,
           .doc = "The longest random pause before a record, in milliseconds; 0: as fast as possible",
           .most = 86'400'000},
          {.name = "iterations",
           .type = config_type::int64,
           .default_value = "-1",
           .doc = "The number of records of each task; less than 1: no limit"},
          {.name = seed_key,
           .type = config_type::int64,
           .importance = importance::low,
           .doc = "With the same seed, a new connector writes the same records"}};
}

std::vector<connect::config_mistake> datagen_source::check(const connect::settings& with) {
  const std::vector<std::string> keys = schema_keys(with);
  const std::string key = keys.empty() ? "quickstart" : keys.back();
  auto generator = load_generator(with, 0);
  if (!generator) return {{key, generator.error().message}};
  for (std::uint64_t seed = 0; seed < trial_records; ++seed) {
    if (const auto made = generator->next(seed); !made) return {{key, made.error().message}};
  }
  if (const auto field = find_key_field(with, generator->shape()); !field)
    return {{"schema.keyfield", field.error().message}};
  return {};
}

result<std::vector<connect::properties>> datagen_source::task_configs(std::int32_t most) {
  std::vector<connect::properties> out(static_cast<std::size_t>(most), given_);
  for (std::size_t i = 0; i < out.size(); ++i) out[i][task_id_key] = std::to_string(i);
  return out;
}

result<void> datagen_task::start(const connect::settings& with, connect::source_context& context) {
  context_ = &context;
  topic_ = connect::detail::trim(with.text("kafka.topic"));
  interval_ms_max_ = with.integer("max.interval");
  iterations_ = with.integer("iterations");
  task_id_ = with.integer(task_id_key);
  partition_ = value::map({{task_id_key, task_id_}});
  if (const value stored = context.stored_offset(partition_); !stored.is_null()) {
    generation_ = std::clamp<std::int64_t>(stored[generation_key].integer(), 0, INT32_MAX);
    iteration_ = std::clamp<std::int64_t>(stored[iteration_key].integer(), 0, INT64_MAX / 2);
    seed_ = static_cast<std::uint64_t>(stored[seed_key].integer());
  } else {
    random_source seeds(with.has(seed_key) ? static_cast<std::uint64_t>(with.integer(seed_key))
                                           : std::random_device()());
    for (std::int64_t i = 0; i <= task_id_; ++i) seed_ = seeds.next();
  }
  MOLDAU_TRY_ASSIGN(generator_, load_generator(with, static_cast<std::uint64_t>(iteration_)));
  MOLDAU_TRY_ASSIGN(key_field_, find_key_field(with, generator_.shape()));
  for (const std::string& line : generator_.warnings()) context.log(connect::severity::warning, line);
  if (is_done()) context.log(connect::severity::info, "has written all its records; raise iterations for more");
  return {};
}

result<std::vector<connect::record>> datagen_task::poll() {
  std::vector<connect::record> out;
  if (is_done()) {
    static_cast<void>(context_->wait_ms(1000));
    return out;
  }
  const bool is_paced = interval_ms_max_ > 0;
  if (is_paced && !context_->wait_ms(random_source(~seed_).between(0, interval_ms_max_))) return out;
  for (std::size_t bytes = 0; out.size() < (is_paced ? 1 : poll_records_max) && bytes < poll_bytes_max && !is_done();) {
    MOLDAU_TRY_ASSIGN(connect::record next, make_record());
    out.push_back(std::move(next));
    bytes += generator_.last_bytes();
  }
  if (is_done()) context_->log(connect::severity::info, "has written its " + std::to_string(iterations_) + " records");
  return out;
}

result<connect::record> datagen_task::make_record() {
  static const connect::schema number = connect::schema::int64();
  static const connect::schema absent_key = connect::schema::string().optional();
  random_source seeds(seed_);
  MOLDAU_TRY_ASSIGN(const value content, generator_.next(seeds.next()));
  seed_ = seeds.next();
  const std::int64_t iteration = iteration_++;
  return connect::record{.topic = topic_,
                         .key_schema = key_field_ ? generator_.shape().field_type(*key_field_) : absent_key,
                         .key = key_field_ ? content.items()[*key_field_] : value(),
                         .value_schema = generator_.shape(),
                         .value = content,
                         .headers = {{generation_key, number, generation_},
                                     {task_id_key, number, task_id_},
                                     {iteration_key, number, iteration}},
                         .source_partition = partition_,
                         .source_offset = value::map({{generation_key, generation_ + 1},
                                                      {iteration_key, iteration_},
                                                      {seed_key, static_cast<std::int64_t>(seed_)}})};
}

}  // namespace moldau::connectors::datagen
