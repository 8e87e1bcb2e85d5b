package lint

import (
	"cmp"
	"net/url"
)

// apiPort checks that the API endpoint has the API server's port. Only a load balancer or the API proxy translates.
func (l *linter) apiPort() {
	if l.file("/etc/kubernetes/manifests/kube-apiserver.yaml") == "" {
		return
	}
	endpoint, err := url.Parse(l.config.APIURL())
	if err != nil {
		return
	}

	serves := "6443"
	if port := l.config.Kubernetes.APIServer.ExtraArgs["secure-port"]; port != nil {
		serves = *port
	}
	asks := cmp.Or(endpoint.Port(), "443")
	if asks == serves {
		return
	}

	message := "clients connect to port " + asks + ", and the API server listens on " + serves
	remedy := "make kubernetes.apiEndpoint and kubernetes.apiServer.extraArgs.secure-port agree"
	if endpoint.Hostname() == "api.internal."+l.config.Cluster && l.config.APIProxy.Mode == "off" {
		l.fail("kubernetes.apiEndpoint", message, remedy)
	} else {
		l.warn("kubernetes.apiEndpoint", message, remedy+", unless a load balancer translates")
	}
}

// issuerBehindProxy warns if the API server would contact an identity provider without the proxy that the node uses.
func (l *linter) issuerBehindProxy() {
	server := l.config.Kubernetes.APIServer
	if server.UseProxy || l.config.Proxy.URL != "" || cmp.Or(l.config.Env["HTTPS_PROXY"], l.config.Env["https_proxy"]) == "" {
		return
	}
	for _, flag := range []string{"oidc-issuer-url", "authentication-config"} {
		if server.ExtraArgs[flag] != nil {
			l.warn("kubernetes.apiServer.extraArgs."+flag, "env has a proxy, but the API server contacts the issuer directly",
				"set kubernetes.apiServer.useProxy, unless the issuer is inside your network")
		}
	}
}

// replacedNoProxy warns of exceptions in env, which do not count beside proxy.url.
func (l *linter) replacedNoProxy() {
	for _, name := range []string{"NO_PROXY", "no_proxy"} {
		if l.config.Proxy.URL != "" && l.config.Env[name] != "" {
			l.warn("env."+name, "the setting `proxy` replaces it", "move its entries to proxy.noProxy")
		}
	}
}
