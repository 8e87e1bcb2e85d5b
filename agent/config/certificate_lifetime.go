package config

import "time"

// The defaults of pki.life and pki.authorityLife. Package pki renews a certificate after two thirds of its lifetime.
const (
	certificateLifetime = 30 * 24 * time.Hour
	caLifetime          = 10 * 365 * 24 * time.Hour
)

// minCALifeFactor is the minimum ratio of CA lifetime to certificate lifetime. A CA rotation takes several certificate lifetimes.
const minCALifeFactor = 4
