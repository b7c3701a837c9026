#include "admin/manifest/files.hpp"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <utility>

#include "admin/copy/messages.hpp"
#include "admin/manifest/binding.hpp"
#include "admin/manifest/gaps.hpp"
#include "admin/manifest/specs.hpp"
#include "core/values/base64.hpp"

namespace moldau::manifest {
namespace {

constexpr auto api_versions = std::to_array<std::string_view>(
    {"kafka.strimzi.io/v1", "kafka.strimzi.io/v1beta2", "kafka.strimzi.io/v1beta1", "kafka.strimzi.io/v1alpha1"});
constexpr auto operator_kinds =
    std::to_array<std::string_view>({"Kafka", "KafkaBridge", "KafkaConnect", "KafkaConnectS2I", "KafkaMirrorMaker",
                                     "KafkaMirrorMaker2", "KafkaNodePool", "KafkaRebalance"});

/// A misspelt resource must be refused and not skipped, or pruning would delete it.
bool is_foreign(const yaml_node& document) {
  const std::string& type = document["kind"].text;
  if (document["apiVersion"].text.starts_with("kafka.strimzi.io")) return std::ranges::count(operator_kinds, type) > 0;
  if (type.empty())
    return document.type == yaml_node::form::map && document["metadata"].is_null() && document["spec"].is_null();
  return std::ranges::count(strimzi_kinds, type) == 0;
}

/// Such as `${ENV}`. A worker's references have a colon, and the connectors' own placeholders small letters.
bool has_shell_variable(std::string_view text) {
  for (auto at = text.find("${"); at != std::string_view::npos; at = text.find("${", at + 1)) {
    const auto end = text.find_first_not_of("ABCDEFGHIJKLMNOPQRSTUVWXYZ_0123456789", at + 2);
    if (end != std::string_view::npos && text[end] == '}' && text[at + 2] >= 'A' && text[at + 2] <= 'Z') return true;
  }
  return false;
}

class resource_collector {
 public:
  resource_collector(const std::vector<source_file>& files, const std::set<std::string>& clusters)
      : clusters_(clusters) {
    for (const source_file& one : files) {
      if (one.is_skipped) continue;
      read_paths_.insert(normal_path(one.path));
      if (mentions_strimzi_kind(one.text)) resource_paths_.insert(normal_path(one.path));
    }
  }

  void add_file(const source_file& file) {
    if (file.is_skipped) {
      if (is_kustomization_path(file.path)) {
        if (const auto documents = parse_yaml(file.text, file.path)) add_unrendered(file, *documents);
        return;
      }
      if (auto gap = check_skipped_file(file, read_paths_)) out_.gaps.push_back(*std::move(gap));
      return;
    }
    const auto documents = parse_yaml(file.text, file.path);
    if (!documents) return mistakes_.push_back(documents.error().message);
    for (std::string& gap : find_gaps(file, *documents, read_paths_)) out_.gaps.push_back(std::move(gap));
    add_unrendered(file, *documents);
    for (const yaml_node& one : *documents) add_document({file.path, mistakes_, out_.warnings}, one);
  }

  result<resources> finish() {
    check_labels(kafka_labels_, "topics and users");
    check_labels(connect_labels_, "connectors");
    check_colliding_topics();
    find_mislabelled();
    if (mistakes_.empty() && places_.empty() && !out_.binding)
      mistakes_.emplace_back("the files have no KafkaTopic, KafkaUser or KafkaConnector");
    if (!mistakes_.empty()) return fail(errc::invalid_argument, copy::join_some(mistakes_, "\n"));
    return std::move(out_);
  }

 private:
  void add_unrendered(const source_file& file, const std::vector<yaml_node>& documents) {
    for (std::string& one : find_unrendered(file, documents, resource_paths_))
      out_.unrendered.push_back(std::move(one));
  }

  /// Only notes the name of a resource for a cluster that wasn't chosen.
  void skip_resource(const std::string& path, kind type, const yaml_node& document, const std::string& label) {
    std::vector<std::string> ignored;
    const field_reader in{path, ignored, ignored};
    const yaml_node& name = document["metadata"]["name"];
    const resource_id id{type, type == kind::topic  ? read_topic(in, name, document["spec"]).first
                               : type == kind::user ? read_user(in, name, document["spec"]).first
                                                    : name.text};
    skipped_[label][id] = fmt::format("{}:{} has it with the label strimzi.io/cluster: {}", path, name.line, label);
  }

  /// A label that shares a resource with the chosen ones names a real second cluster, such as one for tests.
  void find_mislabelled() {
    for (auto& [label, skipped] : skipped_) {
      if (std::ranges::none_of(skipped, [&](const auto& one) { return places_.contains(one.first); }))
        out_.mislabelled.merge(skipped);
    }
  }

  void add_document(const field_reader& in, const yaml_node& document) {
    const std::string& type = document["kind"].text;
    const yaml_node& list = type.ends_with("List") ? document["items"] : document;
    if (list.type == yaml_node::form::list) {
      for (const yaml_node& one : list.items) add_document(in, one);
    } else if (type == "Secret") {
      add_secret(in, document);
    } else if (is_binding(document)) {
      if (out_.binding)
        in.refuse(document, fmt::format("the files are also bound at {}. Apply each bound folder by itself",
                                        out_.binding->at.of()));
      out_.binding = read_binding(in, document);
    } else if (is_foreign(document)) {
      // A kustomization that does more than list files is reported as a gap.
      if (is_kustomization_path(in.path) || document["apiVersion"].text.starts_with("kustomize.config.k8s.io/")) return;
      in.warn(document,
              type.empty() ? "skipping a document without a kind" : "skipping a resource of the kind " + type);
    } else {
      add_resource(in, document);
    }
  }

  void add_resource(const field_reader& in, const yaml_node& document) {
    in.check_fields(document, {"apiVersion", "kind", "metadata", "spec", "status"});
    const std::size_t mistakes_before = mistakes_.size();
    (void)in.choice(in.required(document, "apiVersion"), api_versions);
    const auto type = static_cast<kind>(in.choice(in.required(document, "kind"), strimzi_kinds));
    const yaml_node& metadata = in.required(document, "metadata");
    in.check_fields(metadata,
                    {"name", "namespace", "labels", "annotations", "creationTimestamp", "finalizers", "generateName",
                     "generation", "managedFields", "ownerReferences", "resourceVersion", "selfLink", "uid"});
    const yaml_node& name = in.required(metadata, "name");
    if (in.text(name).empty() || mistakes_.size() > mistakes_before) return;
    if (const std::string& label = metadata["labels"]["strimzi.io/cluster"].text; !label.empty()) {
      (type == kind::connector ? connect_labels_ : kafka_labels_).insert(label);
      if (!clusters_.empty() && !clusters_.contains(label)) return skip_resource(in.path, type, document, label);
    }
    const auto store = [&](auto& all, auto read) {
      if (claim(in, {type, read.first}, metadata)) all.insert(std::move(read));
    };
    if (type == kind::topic) store(out_.topics, read_topic(in, name, document["spec"]));
    if (type == kind::user) store(out_.users, read_user(in, name, document["spec"]));
    if (type != kind::connector) return;
    auto read = read_connector(in, name, document["spec"]);
    for (const yaml_node& setting : document["spec"]["config"].items) {
      if (has_shell_variable(setting.text))
        in.warn(setting, fmt::format("'{}' has a placeholder, which is sent as it is. Render the template first, or "
                                     "write ${{env:NAME}} for a variable of the worker",
                                     setting.key));
    }
    (claim(in, {type, read.first}, metadata) ? out_.connectors : out_.unmanaged_connectors).insert(std::move(read));
  }

  /// Registers the name, and returns whether the files manage the resource.
  bool claim(const field_reader& in, const resource_id& id, const yaml_node& metadata) {
    const yaml_node& name = metadata["name"];
    const auto [first, is_new] = places_.try_emplace(id, fmt::format("{}:{}", in.path, name.line));
    if (!is_new) in.refuse(name, fmt::format("{} is also defined at {}", describe(id), first->second));
    const yaml_node& managed = metadata["annotations"]["strimzi.io/managed"];
    const bool is_paused = in.flag(metadata["annotations"]["strimzi.io/pause-reconciliation"]);
    const bool is_internal = id.first == kind::topic && is_internal_topic(id.second);
    if (!is_internal && !is_paused && (managed.is_null() || in.flag(managed))) return true;
    in.warn(name,
            fmt::format("skipping {}, {}", describe(id), is_internal ? "which is internal" : "as its annotation asks"));
    out_.unmanaged.insert(id);
    return false;
  }

  void add_secret(const field_reader& in, const yaml_node& document) {
    const auto unusable = [&](std::string_view cause) -> result<std::string> {
      return fail(errc::invalid_argument, fmt::format("the Secret at {}:{} {}", in.path, document.line, cause));
    };
    std::map<std::string, result<std::string>> values;
    for (const yaml_node& one : document["data"].items) {
      std::string encoded = one.text;
      std::erase(encoded, '\n');
      const auto decoded = values::from_base64(encoded);
      values[one.key] = decoded ? *decoded : unusable("has data that isn't base64");
    }
    for (const yaml_node& one : document["stringData"].items)
      values[one.key] = one.has_unknown_tag ? unusable("has a value with a YAML tag") : one.text;
    for (auto& [key, value] : values) {
      if (!document["sops"].is_null()) value = unusable("is encrypted; decrypt it first");
      const auto [stored, is_new] = out_.secrets.try_emplace({document["metadata"]["name"].text, key}, value);
      if (!is_new && stored->second != value) stored->second = unusable("differs from another one of that name");
    }
  }

  void check_labels(const std::set<std::string>& labels, std::string_view subject) {
    const auto is_chosen = [&](const std::string& label) { return clusters_.contains(label); };
    if (labels.size() <= (clusters_.empty() ? 1U : 0U) || std::ranges::any_of(labels, is_chosen)) return;
    mistakes_.push_back(fmt::format("the {} are labelled for these clusters: {}. Choose with --cluster", subject,
                                    fmt::join(labels, ", ")));
  }

  /// A broker's validation compares a new topic only with the existing ones.
  void check_colliding_topics() {
    std::map<std::string, std::string> seen;
    for (const auto& [name, one] : out_.topics) {
      std::string unified = name;
      std::ranges::replace(unified, '.', '_');
      if (const auto [other, is_new] = seen.try_emplace(unified, name); !is_new)
        mistakes_.push_back(fmt::format("{}: topic {} collides with {}, since '.' and '_' count as equal", one.at.of(),
                                        name, other->second));
    }
  }

  const std::set<std::string>& clusters_;
  std::set<std::string> read_paths_;
  std::set<std::string> resource_paths_;
  /// By label.
  std::map<std::string, std::map<resource_id, std::string>> skipped_;
  resources out_;
  std::vector<std::string> mistakes_;
  std::map<resource_id, std::string> places_;
  std::set<std::string> kafka_labels_;
  std::set<std::string> connect_labels_;
};

}  // namespace

result<resources> read_files(const std::vector<source_file>& files, const std::set<std::string>& clusters) {
  resource_collector collector(files, clusters);
  for (const source_file& one : files) collector.add_file(one);
  return collector.finish();
}

}  // namespace moldau::manifest
