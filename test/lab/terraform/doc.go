// Package terraform tests the Terraform module against Moto, an imitation of AWS that this project did not write. Real agents boot on the
// instances that the module's groups launch there. Everything runs in a network namespace that has only a loopback device.
//
// `make test-terraform` runs it. run_moto.py corrects Moto where it differs from AWS's documentation.
package terraform
