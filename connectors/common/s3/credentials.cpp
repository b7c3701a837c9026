#include "credentials.hpp"

#include <algorithm>
#include <cstdlib>
#include <fstream>
#include <string_view>
#include <vector>

#include "moldau/connect/connector.hpp"
#include "role_credentials.hpp"

namespace moldau::connectors::s3 {
namespace {

std::string variable_or(const credential_environment& environment, const char* name, const std::string& otherwise) {
  const std::string text = environment.variable(name);
  return text.empty() ? otherwise : text;
}

/// Adds the keys of one section of an INI file. A missing file adds nothing.
void read_section(const std::string& file, const std::string& section, connect::properties& to) {
  using connect::detail::trim;
  std::ifstream in(file);
  bool is_inside = false;
  for (std::string raw; std::getline(in, raw);) {
    std::string_view line = trim(raw);
    if (line.starts_with("\xef\xbb\xbf")) line.remove_prefix(3);
    if (line.starts_with('#') || line.starts_with(';')) continue;
    if (line.starts_with('[')) {
      is_inside = trim(line.substr(1, line.find(']') - 1)) == section;
    } else if (const auto equals = line.find('='); is_inside && equals != std::string_view::npos) {
      // No credential has a space, so the rest is a comment.
      const std::string_view text = trim(line.substr(equals + 1));
      to.insert_or_assign(std::string(trim(line.substr(0, equals))), text.substr(0, text.find_first_of(" \t")));
    }
  }
}

connect::properties read_profile(const std::string& name, const credential_environment& environment) {
  const std::string folder = environment.variable("HOME") + "/.aws/";
  connect::properties keys;
  read_section(variable_or(environment, "AWS_CONFIG_FILE", folder + "config"),
               name == "default" ? name : "profile " + name, keys);
  read_section(variable_or(environment, "AWS_SHARED_CREDENTIALS_FILE", folder + "credentials"), name, keys);
  return keys;
}

/// A profile may hold only other settings, such as a region.
bool has_credential_keys(const connect::properties& profile) {
  return std::ranges::any_of(profile, [](const auto& one) {
    return one.first.starts_with("aws_") || one.first.starts_with("sso_") || one.first == "role_arn" ||
           one.first == "credential_process";
  });
}

result<credentials> from_variables(const credential_environment& environment) {
  credentials out{environment.variable("AWS_ACCESS_KEY_ID"), environment.variable("AWS_SECRET_ACCESS_KEY"),
                  environment.variable("AWS_SESSION_TOKEN")};
  if (!out.access_key.empty() && !out.secret_key.empty()) return out;
  return connect::fatal("The worker's environment lacks AWS_ACCESS_KEY_ID or AWS_SECRET_ACCESS_KEY");
}

result<credentials> from_web_identity(const credential_environment& environment) {
  const role_options role{environment.variable("AWS_ROLE_ARN"), environment.variable("AWS_ROLE_SESSION_NAME")};
  const std::string file = environment.variable("AWS_WEB_IDENTITY_TOKEN_FILE");
  if (role.arn.empty() || file.empty()) {
    return connect::fatal("The worker's environment lacks AWS_ROLE_ARN or AWS_WEB_IDENTITY_TOKEN_FILE");
  }
  return assume_role_with_web_identity(role, file, environment);
}

result<credentials> from_profile_keys(const std::string& name, connect::properties& keys) {
  credentials out{keys["aws_access_key_id"], keys["aws_secret_access_key"], keys["aws_session_token"]};
  if (!out.access_key.empty() && !out.secret_key.empty()) return out;
  return connect::fatal("The AWS profile '" + name + "' doesn't exist, or has neither an access key nor a role");
}

/// `visited` has the profiles whose `source_profile` led here.
result<credentials> from_profile(const std::string& name, const credential_environment& environment,
                                 std::vector<std::string> visited = {}) {
  const std::string subject = "The AWS profile '" + name + "' ";
  if (std::ranges::count(visited, name) != 0) return connect::fatal(subject + "is in a cycle of source_profile");
  connect::properties keys = read_profile(name, environment);
  for (const char* const login : {"sso_session", "sso_start_url", "credential_process", "mfa_serial"}) {
    if (keys.contains(login)) {
      return connect::fatal(subject + "has " + login + ", which isn't supported. Use an access key or a role");
    }
  }
  const role_options role{keys["role_arn"], keys["role_session_name"], keys["external_id"], keys["duration_seconds"],
                          keys["region"]};
  // As in the SDKs, a source profile's own keys come before its role.
  if (role.arn.empty() || (!visited.empty() && keys.contains("aws_access_key_id")))
    return from_profile_keys(name, keys);
  if (const std::string& file = keys["web_identity_token_file"]; !file.empty()) {
    return assume_role_with_web_identity(role, file, environment);
  }
  visited.push_back(name);
  const auto find_caller = [&]() -> result<credentials> {
    const std::string& parent = keys["source_profile"];
    const std::string& source = keys["credential_source"];
    if (source.empty() && parent == name) return from_profile_keys(name, keys);
    if (source.empty() && !parent.empty()) return from_profile(parent, environment, visited);
    if (parent.empty() && source == "Environment") return from_variables(environment);
    if (parent.empty() && source == "EcsContainer") return request_container_role(environment);
    if (parent.empty() && source == "Ec2InstanceMetadata") return request_instance_role(environment);
    return connect::fatal(subject +
                          "has role_arn, and needs one of source_profile, web_identity_token_file and "
                          "credential_source (Environment, EcsContainer or Ec2InstanceMetadata)");
  };
  MOLDAU_TRY_ASSIGN(const credentials caller, find_caller());
  return assume_role(role, caller, environment);
}

result<credentials> from_container_or_instance(const credential_environment& environment) {
  MOLDAU_TRY_ASSIGN(const std::string url, container_credentials_url(environment));
  if (!url.empty()) return request_container_role(environment);
  auto found = request_instance_role(environment);
  if (found) return found;
  return fail(found.error().code,
              "There are no AWS credentials. Set aws.access.key.id and aws.secret.access.key, or give the worker "
              "AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, a profile or a role. " +
                  found.error().message);
}

result<credentials> from_default_chain(const credential_environment& environment) {
  if (auto found = from_variables(environment)) return found;
  if (!environment.variable("AWS_WEB_IDENTITY_TOKEN_FILE").empty()) return from_web_identity(environment);
  if (const std::string name = environment.variable("AWS_PROFILE"); !name.empty() && name != "default") {
    return from_profile(name, environment);
  }
  if (has_credential_keys(read_profile("default", environment))) return from_profile("default", environment);
  return from_container_or_instance(environment);
}

result<credentials> from_provider(const credential_options& options, const credential_environment& environment) {
  if (!options.configured.access_key.empty()) return options.configured;
  if (!options.profile.empty()) return from_profile(options.profile, environment);
  switch (options.provider) {
    case credential_provider::environment:
      return from_variables(environment);
    case credential_provider::web_identity:
      return from_web_identity(environment);
    case credential_provider::profile:
      return from_profile(variable_or(environment, "AWS_PROFILE", "default"), environment);
    case credential_provider::container:
      return request_container_role(environment);
    case credential_provider::instance:
      return request_instance_role(environment);
    case credential_provider::container_or_instance:
      return from_container_or_instance(environment);
    case credential_provider::any:
      break;
  }
  return from_default_chain(environment);
}

}  // namespace

std::string process_variable(const char* name) {
  const char* const text = std::getenv(name);
  return text != nullptr ? text : "";
}

result<credentials> find_credentials(const credential_options& options, const credential_environment& environment) {
  MOLDAU_TRY_ASSIGN(credentials found, from_provider(options, environment));
  if (options.role.arn.empty()) return found;
  return assume_role(options.role, found, environment);
}

}  // namespace moldau::connectors::s3
