kubernetes: {version: 1.39.0}
