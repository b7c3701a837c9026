#include <memory>

#include <CLI/CLI.hpp>

#include "admin/cli/parser/tree.hpp"
#include "admin/cli/services/schema.hpp"

namespace moldau::cli {

void tree::add_schema() {
  CLI::App& folder = add_folder("schema", "Subjects and schemas of a schema registry");
  const auto told = std::make_shared<schema_arguments>();
  const auto command = [&](const std::string& name, const std::string& what,
                           int (*run)(const context&, const schema_arguments&)) -> CLI::App& {
    CLI::App& out = add(folder, name, what, [this, told, run] { return run(context_, *told); });
    add_registry_option(out);
    return out;
  };
  const auto add_file = [&](CLI::App& to) {
    to.add_option("subject", told->subject, "Subject")->required();
    to.add_option("file", told->file, "A .avsc, .proto or .json file; - is standard input")->required();
    to.add_option("--type", told->type, "By default by the file's name")
        ->check(CLI::IsMember({"avro", "protobuf", "json"}));
    repeated(to.add_option("--reference", told->references, "A schema reference: name=subject:version"));
    to.add_flag("--normalize", told->normalize, "Normalize the schema");
  };
  const auto add_setting = [&](CLI::App& to, const std::string& choices) {
    to.add_option("subject", told->subject, "By default the whole registry");
    CLI::Option* const set = to.add_option("--set", told->setting, choices);
    to.add_flag("--reset", told->reset, "Remove the setting")->excludes(set);
  };

  CLI::App& list = command("list", "All subjects with their latest version, or all versions of one", schema_list);
  list.add_option("subject", told->subject, "By default all");
  list.add_flag("--deleted", told->deleted, "Soft-deleted ones too");

  CLI::App& get = command("get", "Print a schema", schema_get);
  CLI::Option* const subject = get.add_option("subject", told->subject, "Subject");
  get.add_option("number", told->version, "The version; by default the latest");
  get.add_option("--id", told->id, "The schema with this id instead")->excludes(subject);
  get.add_flag("--deleted", told->deleted, "Soft-deleted ones too");

  add_file(command("register", "Register a schema under a subject, and print its id", schema_register));
  add_file(command("check", "Test whether a schema is compatible with a subject; exits with 1 if not", schema_check));

  CLI::App& remove = command("delete", "Soft-delete a subject or a version; its records stay readable", schema_delete);
  remove.add_option("subject", told->subject, "Subject")->required();
  remove.add_option("number", told->version, "The version; by default all");
  remove.add_flag("--permanent", told->permanent,
                  "Permanently delete a soft-deleted subject or version; its records can't be read any more");

  add_setting(command("compatibility", "Show or set the compatibility level", schema_compatibility),
              "NONE, or BACKWARD, FORWARD or FULL, each also with _TRANSITIVE");
  CLI::App& mode = command("mode", "Show or set the mode", schema_mode);
  add_setting(mode, "READWRITE, READONLY or IMPORT");
  mode.add_flag("--force", told->force, "Allow IMPORT although there are schemas");
}

}  // namespace moldau::cli
