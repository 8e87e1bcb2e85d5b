package route53

// recordTTL is how long, in seconds, a resolver may keep returning a dead master. A shorter TTL costs more DNS queries.
const recordTTL = 10

// markerTTL is in seconds. Nobody resolves markers.
const markerTTL = 300
