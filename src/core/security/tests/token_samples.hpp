#pragma once

#include <string>

/// Public keys, and tokens for "alice" that expire in 2100, signed with Python's `cryptography` package.
namespace moldau::security::samples {

inline const std::string rsa_key =
    R"({"kty":"RSA","kid":"r","n":"p_eHDMIG-0f4ka0RrkUAigY47ROearV90tB4BwDVNWbLQXrVJVz-5e2MwG_N7OXRgsOJ2rPW96bJv2_f)"
    R"(rpZiPlihRormunvt48qw0F8e2NxZhfqTwCo5byw9xxKIRVbHe0BDxLpFNj5ot4_fb-IAxkbEfiCn6828aq2C3IJkGJpiE0ArBZl6095uvOuW)"
    R"(N3IvkABtzzfdO6cGWRAUt5agVqK_uwwjb7lUAPXwC_7VcXB4qCLMoJqOCtvX1KDmxLPfCAF8d9RfQcDbm5KzxAI9aYjhVy02v0Oyq9988rqD)"
    R"(FxUY5dh-tceFrKQLSZ8hB4zQ4KHqI55Z5V-2MPuvATxJzw","e":"AQAB"})";
inline const std::string ec_key =
    R"({"kty":"EC","kid":"e","crv":"P-256","x":"mihV-xGd5tjNnOKREJs-0I6p_9BvbWgXqQN8SjEWDOk","y":"DkBmpjc1iw5K0WN-I)"
    R"(_V3My5no_5CJpAg73bBdhoxovo"})";
inline const std::string ed25519_key =
    R"({"kty":"OKP","kid":"d","crv":"Ed25519","x":"pJD5ekt8PLTiY9iBsD8oS_kiHl88sr3OBNAJ5x1xe_o"})";
inline const std::string rs256_token =
    R"(eyJhbGciOiJSUzI1NiIsImtpZCI6InIifQ.eyJzdWIiOiJhbGljZSIsImV4cCI6NDEwMjQ0NDgwMH0.osiXLpjYNetr8iYvdTETW1Nq2_Qyz)"
    R"(cwAaEcR1tXXiWrQ8pgu_rxWh47wGrW3AC8oA2AfIml-oK7DbWLDnnWV4uBIjFpnJLM4D8sjO292Bb7bFX4ubApv8Z1_ySsM0-REZgc4WdVSC)"
    R"(jThq9jFsixA4IW1tOUwH_JBMGEu8U5hrOhnZOC0wU9ROTfJ2JGaJriCIp37AnYQvkSBBfVyYCZzkHtW2SdJk8KnZGHmH4sHiZlylHFjzBify)"
    R"(jrKefDYW_bG44w1OAOfrgJDu50Tv-4tKJPHJC2KiBNktjVzDhSGSVpdxfWfmk2oSDPp8EIMWEWD-Hp42vLOLz2OaqmlNGjRGQ)";
inline const std::string ps384_token =
    R"(eyJhbGciOiJQUzM4NCIsImtpZCI6InIifQ.eyJzdWIiOiJhbGljZSIsImV4cCI6NDEwMjQ0NDgwMH0.DtPke-JDuQUnh6Ud5dZK08Cd0nCJE)"
    R"(Rr4ZHlNulLDLnk9ZHg-6EvVpy3uoALp_x3GnF4mA00UCoc9a_YyNzyPSvx_b62GENCH68VNs6A6Dqm1wEApqyZusSGeM8U1sIbArZdojwBpP)"
    R"(kAaKJ82KB9itnIcXGnFuQbG0cLMZz5ZMUsOseOtzpZs9ng9FpD3TegNEbVT9YO-AsLnaO2PNUXq-kvU4wm1C8YBKAN5rByn3S3L2pPw1yRGG)"
    R"(sirr3RVBC3QNxqRNcg6kQVXjBupmbojfcj4n58hln4MUXcTZMUn7Ze-P-vYUVHwyY7m-5qDb3WeZF9ZDkqOXd93AmelKx7sXg)";
inline const std::string es256_token =
    R"(eyJhbGciOiJFUzI1NiIsImtpZCI6ImUifQ.eyJzdWIiOiJhbGljZSIsImV4cCI6NDEwMjQ0NDgwMH0.FO5iDWUgbZSVRlXOXn2Tq5lzdPrUk)"
    R"(2gW_PteAmqqkxX4Lzv3zhmNk6_ag3Pvpqomfr-zKL7AhvQACPdW5YnvVA)";
inline const std::string eddsa_token =
    R"(eyJhbGciOiJFZERTQSIsImtpZCI6ImQifQ.eyJzdWIiOiJhbGljZSIsImV4cCI6NDEwMjQ0NDgwMH0.zQ2rEmpOXLdqmCzQVdFiMTCL676by)"
    R"(JT0c_8G0hVGI4fw0Fn5SkvEnH68cj93X-X9plSrXgsERxeSGivzXq4yDw)";

inline std::string key_set_of(const std::string& keys) {
  return R"({"keys":[)" + keys + "]}";
}

}  // namespace moldau::security::samples
