package packs

const MaxPacks = maxPacks
