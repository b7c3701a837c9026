#include "mongodb/source/topic_mapper.hpp"

namespace moldau::connectors::mongodb {
namespace {

constexpr std::string_view namespace_map_key = "topic.namespace.map";

}  // namespace

result<topic_mapper> topic_mapper::from(const settings& with) {
  topic_mapper out;
  out.separator_ = text_of(with, "topic.separator");
  out.prefix_ = text_of(with, "topic.prefix");
  out.suffix_ = text_of(with, "topic.suffix");
  if (!out.prefix_.empty()) out.prefix_ += out.separator_;
  if (!out.suffix_.empty()) out.suffix_.insert(0, out.separator_);
  MOLDAU_TRY_ASSIGN(const std::string map, json_setting(with, namespace_map_key, bson_type::document));
  for (const bson_view& one : bson_view::of(map)) {
    if (!one.is_string()) return bad_setting(namespace_map_key, "All values must be strings");
    if (one.text().empty()) continue;
    if (!one.name.starts_with('/')) {
      out.by_name_.emplace(one.name, one.text());
      continue;
    }
    auto pattern = values::java_pattern::compile(one.name.substr(1));
    if (!pattern) return bad_setting(namespace_map_key, pattern.error().message);
    MOLDAU_TRY(out.expand(one.text(), {}));
    out.by_pattern_.emplace_back(*std::move(pattern), one.text());
  }
  return out;
}

result<std::string> topic_mapper::expand(std::string_view pattern, const collection_id& id) const {
  std::string out;
  while (true) {
    const bool has_variable = pattern.contains('{');
    out += take_until(pattern, '{');
    if (!has_variable) return out;
    const std::string_view name = pattern.contains('}') ? take_until(pattern, '}') : "";
    if (name == "db" || name == "sep") {
      out += name == "db" ? id.database : separator_;
    } else if (name != "coll" && name != "sep_coll" && name != "coll_sep" && name != "sep_coll_sep") {
      return bad_setting(namespace_map_key,
                         "Variables are {db}, {sep}, {coll}, {sep_coll}, {coll_sep} and {sep_coll_sep}");
    } else if (!id.collection.empty()) {
      out += (name.starts_with("sep") ? separator_ : "") + id.collection + (name.ends_with("sep") ? separator_ : "");
    }
  }
}

result<std::string> topic_mapper::mapped_name(const collection_id& id) const {
  const std::string tail = id.collection.empty() ? "" : separator_ + id.collection;
  if (const auto found = by_name_.find(id.text()); found != by_name_.end()) return found->second;
  if (const auto found = by_name_.find(id.database); found != by_name_.end()) return found->second + tail;
  for (const auto& [pattern, topic] : by_pattern_) {
    MOLDAU_TRY_ASSIGN(const bool is_match, pattern.matches(id.text()));
    if (is_match) return expand(topic, id);
  }
  if (const auto found = by_name_.find("*"); found != by_name_.end()) return found->second;
  return id.database + tail;
}

result<std::string_view> topic_mapper::topic_of(std::string_view database, std::string_view collection) {
  if (last_topic_.empty() || database != last_id_.database || collection != last_id_.collection) {
    collection_id id{std::string(database), std::string(collection)};
    MOLDAU_TRY_ASSIGN(const std::string name, mapped_name(id));
    last_topic_ = prefix_ + name + suffix_;
    last_id_ = std::move(id);
  }
  return last_topic_;
}

}  // namespace moldau::connectors::mongodb
