package keydir

const noFollow = 0 // only administrators can make links
