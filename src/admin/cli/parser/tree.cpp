#include "admin/cli/parser/tree.hpp"

#include <fmt/format.h>

#include <CLI/CLI.hpp>

namespace moldau::cli {

namespace {

/// CLI11's own name the largest double as the end of what they take.
template <typename Number>
CLI::Validator number(const std::string& type, std::string_view wanted, bool may_be_zero) {
  const auto check = [=](const std::string& text) {
    Number value = 0;
    const bool is_fine = CLI::detail::lexical_cast(text, value) && (value > 0 || (may_be_zero && value == 0));
    return is_fine ? std::string() : fmt::format("'{}' should be {}", text, wanted);
  };
  return {check, type};
}

/// CLI11 would read 010 as octal.
void make_integers_decimal(CLI::App& command) {
  const auto drop_zeros = [](std::string& text) {
    const std::size_t first = text.starts_with('-') || text.starts_with('+') ? 1 : 0;
    while (text.size() > first + 1 && text[first] == '0' && text[first + 1] >= '0' && text[first + 1] <= '9')
      text.erase(first, 1);
    return std::string();
  };
  for (CLI::Option* option : command.get_options()) {
    const std::string type = option->get_type_name();
    if (type.starts_with("INT") || type.starts_with("UINT")) option->transform(CLI::Validator(drop_zeros, ""));
  }
  for (CLI::App* one : command.get_subcommands(std::function<bool(CLI::App*)>())) make_integers_decimal(*one);
}

}  // namespace

CLI::Validator tree::count() {
  return number<std::int64_t>("NONNEGATIVE", "a whole number, 0 or more", true);
}

CLI::Validator tree::positive_count() {
  return number<std::int64_t>("POSITIVE", "a whole number, 1 or more", false);
}

CLI::Validator tree::positive() {
  return number<double>("POSITIVE", "a number above 0", false);
}

tree::tree(const hooks& given)
    : given_(given),
      root_(
          std::make_unique<CLI::App>("Kafka as one small program: a broker, and the tools for any cluster", "moldau")),
      app_(*root_) {
  app_.require_subcommand(1);
  app_.fallthrough();
  app_.set_version_flag("--version", "moldau " + given.version);
  app_.add_option("-b,--bootstrap-server", context_.bootstrap, "Bootstrap brokers, host:port[,host:port]")
      ->envname("MOLDAU_BOOTSTRAP_SERVER")
      ->each([this](const std::string&) { context_.is_bootstrap_given = true; })
      ->capture_default_str();
  app_.add_option("--command-config", context_.config_file,
                  "A file of client properties, such as those for TLS and SASL")
      ->envname("MOLDAU_COMMAND_CONFIG");
  repeated(app_.add_option("-X,--property", context_.properties, "A client property, with Kafka's name: name=value"));
  app_.add_option("--output", output_, "Output format")->check(CLI::IsMember({"table", "json"}))->capture_default_str();
  app_.add_option("--timeout", context_.timeout_ms, "Timeout of each request, in ms")
      ->check(CLI::Range(std::int64_t{1}, std::int64_t{86'400'000}))
      ->each([this](const std::string&) { context_.is_timeout_given = true; })
      ->capture_default_str();
  // Commands take it over.
  app_.footer(
      "--bootstrap-server, --profile, --command-config, --property, --output and --timeout go with every command: see "
      "'moldau "
      "--help'");
  add_commands();
  make_integers_decimal(app_);
  app_.footer("");
}

tree::~tree() = default;

CLI::Option* tree::repeated(CLI::Option* option) {
  return option->expected(1)->allow_extra_args(false)->multi_option_policy(CLI::MultiOptionPolicy::TakeAll);
}

CLI::App& tree::add(CLI::App& to, const std::string& name, const std::string& what, body run) {
  CLI::App& out = *to.add_subcommand(name, what);
  out.fallthrough();
  out.callback([this, run = std::move(run)] { chosen_ = run; });
  return out;
}

CLI::App& tree::add_folder(const std::string& name, const std::string& what) {
  CLI::App& out = *app_.add_subcommand(name, what);
  out.require_subcommand(1);
  out.fallthrough();
  return out;
}

int tree::run_chosen() {
  context_.given = &given_;
  context_.output = output_ == "json" ? output_form::json : output_form::table;
  return chosen_();
}

}  // namespace moldau::cli
