#include "mongodb/sink/document_edits.hpp"

namespace moldau::connectors::mongodb {
namespace {

/// Whether `path` is the listed one, or leads to it.
bool is_on_listed_path(std::string_view listed, std::string_view path) {
  if (const std::string_view top = listed.substr(0, listed.find('.'));
      top.size() > 1 && top != "**" && top.ends_with('*')) {
    return path.starts_with(top.substr(0, top.size() - 1));
  }
  while (!path.empty()) {
    if (listed.empty()) return false;
    const std::string_view wanted = take_until(listed, '.');
    if (const std::string_view part = take_until(path, '.'); wanted != "*" && wanted != part) return wanted == "**";
  }
  return true;
}

void add_kept(bson_builder& to, const bson_view& from, const std::string& path, std::span<const std::string> paths) {
  for (const bson_view& one : from) {
    const std::string own = from.is_array() ? path : (path.empty() ? "" : path + ".") + std::string(one.name);
    const auto leads_here = [&](const std::string& listed) { return !own.empty() && is_on_listed_path(listed, own); };
    if (!from.is_array() && std::ranges::none_of(paths, leads_here)) continue;
    if (!one.has_fields()) {
      to.add(one);
      continue;
    }
    add_kept(to.open(one.name, one.type), one, own, paths);
    to.close();
  }
}

/// Whether one part of a BlockList's path, such as "name", "na*" or "*", covers the field.
bool is_blocked_name(std::string_view part, std::string_view name) {
  return part.ends_with('*') ? name.starts_with(part.substr(0, part.find_last_not_of('*') + 1)) : part == name;
}

void add_undropped(bson_builder& to, const bson_view& from, std::string_view path) {
  std::string_view rest = path;
  const std::string_view first = take_until(rest, '.');
  const bool is_any_depth = first == "**" && !rest.empty();
  std::string dropped_here;
  if (is_any_depth && from.is_document()) {
    bson_builder kept;
    add_undropped(kept, from, rest);
    dropped_here = kept.finish();
  }
  for (const bson_view& one : dropped_here.empty() ? from : bson_view::of(dropped_here)) {
    std::string_view inner = from.is_array() || is_any_depth ? path : "";
    if (inner.empty() && is_blocked_name(first, one.name)) {
      // A final * leaves nested documents, as in the Java connector.
      if (rest.empty() && (first != "*" || !one.is_document())) continue;
      inner = rest;
    }
    if (inner.empty() || !one.has_fields()) {
      to.add(one);
      continue;
    }
    add_undropped(to.open(one.name, one.type), one, inner);
    to.close();
  }
}

void add_non_null(bson_builder& to, const bson_view& from) {
  for (const bson_view& one : from) {
    if (one.has_fields()) {
      add_non_null(to.open(one.name, one.type), one);
      to.close();
    } else if (from.is_array() || !one.is_null()) {
      to.add(one);
    }
  }
}

result<std::string> new_name_of(const std::string& parent, std::string_view name, const connect::properties& renames,
                                std::span<const regex_rename> rules) {
  const std::string path = parent + "." + std::string(name);
  const auto found = renames.find(path);
  result<std::string> out = found == renames.end() ? std::string(name) : found->second;
  for (const regex_rename& rule : rules) {
    const result<bool> applies = rule.paths.matches(path);
    if (applies && *applies) out = rule.pattern.replace_all(*out, rule.replacement);
    if (!applies || !out) return bad_data("field.renamer.regexp: " + (applies ? out.error() : applies.error()).message);
  }
  if (out->contains('\0')) return bad_data("The new name of the field " + path + " has a zero byte");
  return out;
}

result<void> add_renamed(bson_builder& to, const bson_view& from, const std::string& path,
                         const connect::properties& renames, std::span<const regex_rename> rules) {
  std::vector<std::string> names;
  for (const bson_view& one : from) {
    MOLDAU_TRY_ASSIGN(names.emplace_back(), new_name_of(path, one.name, renames, rules));
  }
  // Renamed fields move to the end, as in the Java connector.
  for (const bool adds_renamed : {false, true}) {
    std::size_t index = 0;
    for (const bson_view& one : from) {
      const std::string& name = names[index++];
      if ((name != one.name) != adds_renamed) continue;
      if (adds_renamed && std::ranges::count(names, name) > 1) {
        return bad_data("The field " + std::string(one.name) + " can't be renamed: another one gets the name " + name);
      }
      if (!one.is_document()) {
        to.add(name, one);
        continue;
      }
      MOLDAU_TRY(add_renamed(to.open(name), one, path + "." + name, renames, rules));
      to.close();
    }
  }
  return {};
}

void add_flattened(bson_builder& to, const bson_view& from, const std::string& prefix) {
  for (const bson_view& one : from) {
    if (one.is_document()) {
      add_flattened(to, one, prefix + std::string(one.name) + ".");
    } else {
      to.add(prefix + std::string(one.name), one);
    }
  }
}

}  // namespace

std::string keep_fields(const bson_view& document, std::span<const std::string> paths) {
  bson_builder out;
  add_kept(out, document, "", paths);
  return out.finish();
}

std::string drop_fields(const bson_view& document, std::span<const std::string> paths) {
  std::string current(document.bytes);
  for (const std::string& path : paths) {
    bson_builder out;
    add_undropped(out, bson_view::of(current), path);
    current = out.finish();
  }
  return current;
}

std::string without_nulls(const bson_view& document) {
  bson_builder out;
  add_non_null(out, document);
  return out.finish();
}

result<std::string> rename_fields(const bson_view& document, const std::string& root,
                                  const connect::properties& renames, std::span<const regex_rename> rules) {
  bson_builder out;
  MOLDAU_TRY(add_renamed(out, document, root, renames, rules));
  return out.finish();
}

std::string flatten_fields(const bson_view& document) {
  bson_builder out;
  add_flattened(out, document, "");
  return out.finish();
}

}  // namespace moldau::connectors::mongodb
