package cloud

import "time"

var ecrOperations = map[string]operation{"GetAuthorizationToken": getAuthorizationToken}

// RegistryPassword returns the password of the user AWS that ECR gives to an instance.
func RegistryPassword(instance string) string { return shortID("ecr", instance) }

// getAuthorizationToken returns USER:PASSWORD in base64, for 12 hours.
func getAuthorizationToken(a *call) (any, error) {
	return map[string]any{"authorizationData": []map[string]any{{
		"authorizationToken": []byte("AWS:" + RegistryPassword(a.caller.instance)),
		"expiresAt":          a.now().Add(12 * time.Hour).Unix(),
	}}}, nil
}
