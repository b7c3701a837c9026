"""A Kubernetes control plane, and a stand-in for the kubelet, for the test of the Helm chart."""
