#include "core/config/schema_validation.hpp"

#include <fmt/format.h>

#include <string>
#include <string_view>
#include <variant>

namespace moldau::config {
namespace {

constexpr definition validation_switch(std::string_view name) {
  return {
      .name = name,
      .type = value_type::boolean,
      .default_value = "false",
      .valid = {},
      .weight = importance::medium,
      .update = update_mode::cluster_wide,
      .state = support::built,
      .doc = "Whether records are refused unless this part has the id of a schema that is registered for its subject."};
}

constexpr definition strategy_choice(std::string_view name) {
  return {.name = name,
          .type = value_type::string,
          .default_value = "TopicNameStrategy",
          .valid = {.what = rule::kind::one_of,
                    .options = "TopicNameStrategy,RecordNameStrategy,TopicRecordNameStrategy,"
                               "io.confluent.kafka.serializers.subject.TopicNameStrategy,"
                               "io.confluent.kafka.serializers.subject.RecordNameStrategy,"
                               "io.confluent.kafka.serializers.subject.TopicRecordNameStrategy"},
          .weight = importance::medium,
          .update = update_mode::cluster_wide,
          .state = support::built,
          .doc = "How schema validation names the subject of this part of a record."};
}

/// The names of one setting are adjacent, in the order of `validation_setting`.
constexpr definition validation_table[] = {
    validation_switch("moldau.key.schema.validation"),        validation_switch("confluent.key.schema.validation"),
    validation_switch("redpanda.key.schema.id.validation"),   strategy_choice("moldau.key.subject.name.strategy"),
    strategy_choice("confluent.key.subject.name.strategy"),   strategy_choice("redpanda.key.subject.name.strategy"),
    validation_switch("moldau.value.schema.validation"),      validation_switch("confluent.value.schema.validation"),
    validation_switch("redpanda.value.schema.id.validation"), strategy_choice("moldau.value.subject.name.strategy"),
    strategy_choice("confluent.value.subject.name.strategy"), strategy_choice("redpanda.value.subject.name.strategy"),
};
enum class validation_setting : std::uint8_t { key_switch, key_strategy, value_switch, value_strategy };

std::span<const definition> spellings_of(validation_setting setting) {
  constexpr std::size_t count = 3;
  return std::span(validation_table).subspan(count * static_cast<std::size_t>(setting), count);
}

/// The text without a class's package; empty if the setting is absent.
std::string read_spelling(const settings& topic, const definition& def) {
  const auto found = topic.find(def.name);
  if (found == topic.end()) return {};
  const std::string text = to_text(parse_value(def, found->second).value_or(value())).value_or("");
  return text.substr(text.rfind('.') + 1);
}

std::string read_any_spelling(const settings& topic, validation_setting setting) {
  for (const definition& def : spellings_of(setting)) {
    if (std::string text = read_spelling(topic, def); !text.empty()) return text;
  }
  return {};
}

std::optional<subject_strategy> read_validated_part(const settings& topic, validation_setting is_on,
                                                    validation_setting strategy) {
  if (read_any_spelling(topic, is_on) != "true") return std::nullopt;
  const std::string chosen = read_any_spelling(topic, strategy);
  if (chosen == "RecordNameStrategy") return subject_strategy::record_name;
  return chosen == "TopicRecordNameStrategy" ? subject_strategy::topic_record_name : subject_strategy::topic_name;
}

}  // namespace

std::span<const definition> schema_validation_definitions() {
  return validation_table;
}

schema_validation schema_validation_of(const settings& topic) {
  using enum validation_setting;
  return {.key = read_validated_part(topic, key_switch, key_strategy),
          .value = read_validated_part(topic, value_switch, value_strategy)};
}

result<void> check_schema_validation_names(const settings& topic) {
  using enum validation_setting;
  for (const validation_setting setting : {key_switch, key_strategy, value_switch, value_strategy}) {
    const definition* first = nullptr;
    for (const definition& def : spellings_of(setting)) {
      const std::string text = read_spelling(topic, def);
      if (text.empty()) continue;
      if (first == nullptr) first = &def;
      if (text == read_spelling(topic, *first)) continue;
      return fail(errc::invalid_config, fmt::format("{} and {} are names of the same setting, and their values differ. "
                                                    "Delete one of them.",
                                                    first->name, def.name));
    }
  }
  return {};
}

}  // namespace moldau::config
